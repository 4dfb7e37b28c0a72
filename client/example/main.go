// Command example is a small service that uses the Go client. It registers itself, calls itself by
// name, and prints its configuration whenever that changes. docs/guides/client-go.md shows how to run it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/client/flags"
)

// Limits is the value of the config entry shop/limits.
type Limits struct {
	Max int `json:"max"`
}

// Validate makes the client keep the previous value if a new one is unusable.
func (l Limits) Validate() error {
	if l.Max <= 0 {
		return errors.New("max must be positive")
	}
	return nil
}

func main() {
	servers := flag.String("servers", "127.0.0.1:8502", "gRPC addresses of the servers, separated by commas")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, strings.Split(*servers, ","), os.Stdout)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, servers []string, out io.Writer) (err error) {
	c, err := client.New(client.Config{Servers: servers, OnError: func(err error) { fmt.Fprintln(out, "error:", err) }})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }() // also deregisters the instance

	limits, err := client.Watch[Limits](ctx, c, "shop/limits", client.Default(Limits{Max: 10}))
	if err != nil {
		return err
	}
	limits.OnChange(func(l Limits) { fmt.Fprintln(out, "max is now", l.Max) })
	set, err := c.Flags(ctx)
	if err != nil {
		return err
	}
	checkout := set.Bool("checkout", false)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user := flags.Context{flags.TargetingKey: r.FormValue("user")}
		fmt.Fprintf(w, "max=%d checkout=%t\n", limits.Get().Max, checkout.For(user)) // both read memory
	})}
	go func() { _ = server.Serve(listener) }() // returns when the server is closed
	defer server.Close()

	port := uint32(listener.Addr().(*net.TCPAddr).Port)
	if _, err := c.Register(ctx, &pb.Instance{Service: "shop", Address: "127.0.0.1", Port: port}); err != nil {
		return err
	}
	if err := callShop(ctx, c, out); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// callShop waits until the service has an endpoint, and then calls it by name.
func callShop(ctx context.Context, c *client.Client, out io.Writer) error {
	shop, err := c.WatchService(ctx, "shop", client.ServiceOptions{})
	if err != nil {
		return err
	}
	defer shop.Close()
	for len(shop.Get().Endpoints) == 0 && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	web := &http.Client{Transport: c.Transport(nil), Timeout: 10 * time.Second}
	defer web.CloseIdleConnections()
	response, err := web.Get("http://shop/?user=ann")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.Copy(out, response.Body)
	return err
}
