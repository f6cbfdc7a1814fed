// Stubs writes, reads and lists the nodes with generated code alone.
package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	pb "rqlited/rqlitev1"
)

func must[T any](value T, err error) T {
	if err != nil && err != io.EOF {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	channel := must(grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials())))
	db := pb.NewDatabaseClient(channel)
	write := must(db.Execute(ctx, &pb.Request{Statements: []*pb.Statement{{Sql: "CREATE TABLE t AS SELECT 42"}}}))
	for must(write.Recv()) != nil {
	}
	read := must(db.Query(ctx, &pb.Request{Statements: []*pb.Statement{{Sql: "SELECT * FROM t"}}}))
	nodes := must(pb.NewClusterClient(channel).Nodes(ctx, &pb.NodesRequest{})).Nodes
	fmt.Println(must(read.Recv()).Results[0].Rows[0].Values[0].GetInteger(), len(nodes))
}
