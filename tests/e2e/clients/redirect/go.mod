module redirect

go 1.19
