module redirect

go 1.27
