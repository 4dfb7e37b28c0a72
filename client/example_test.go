package client_test

import (
	"context"
	"fmt"
	"log"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
)

// This example writes a config entry and reads it back. The first server is down, so the client
// fails over to the second.
func Example() {
	address, stop := startServer() // `supercluster dev` listens on 127.0.0.1:8502
	defer stop()

	c, err := client.New(client.Config{Servers: []string{"127.0.0.1:1", address}})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	configs := pb.NewConfigServiceClient(c)

	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	options := &pb.WriteOptions{Message: "raise the limit"}
	if err := c.PrepareWrite(ctx, options); err != nil {
		log.Fatal(err)
	}
	entry := &pb.Config{Name: "shop/limit", Value: []byte("100")}
	if _, err := configs.PutConfig(ctx, &pb.PutConfigRequest{Config: entry, Options: options}); err != nil {
		log.Fatal(err)
	}

	r, err := configs.GetConfig(ctx, &pb.GetConfigRequest{Name: "shop/limit"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s = %s\n", r.GetConfig().GetName(), r.GetConfig().GetValue())
	// Output: shop/limit = 100
}
