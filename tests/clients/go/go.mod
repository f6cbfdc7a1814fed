module example.com/app

go 1.19

require (
	github.com/jmoiron/sqlx v1.4.0
	golang.org/x/net v0.26.0
	google.golang.org/grpc v1.64.1
	google.golang.org/protobuf v1.33.0
	rqlited v0.0.0
)

require (
	github.com/hashicorp/errwrap v1.1.0 // indirect
	github.com/hashicorp/go-multierror v1.1.1 // indirect
	github.com/jinzhu/inflection v1.0.0 // indirect
	github.com/jinzhu/now v1.1.5 // indirect
	github.com/mattn/go-sqlite3 v1.14.22 // indirect
	go.uber.org/atomic v1.7.0 // indirect
)

require (
	github.com/golang-migrate/migrate/v4 v4.16.2
	github.com/pressly/goose/v3 v3.15.1
	golang.org/x/sys v0.21.0 // indirect
	golang.org/x/text v0.20.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20240318140521-94a12d6c2237 // indirect
	gorm.io/driver/sqlite v1.6.0
	gorm.io/gorm v1.31.2
)

replace rqlited => ../../../clients/go

replace github.com/mattn/go-sqlite3 => ./nosqlite
