package load

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"supercluster/chaos/clients/raw"
	"supercluster/test/testutil/procs"
)

// What the program of the scenes does in processes of their own, beside scenes.
const (
	Backend = "backend"
	Caller  = "caller"
)

// StartBackend starts this program as a backend, which answers with its HTTP address: by HTTP there, and by gRPC on the second address
// unless it is empty. It is healthy as long as it runs.
func StartBackend(g *procs.Group, address, grpcAddress string) (*procs.Process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return g.Start(Backend, self, Backend, "--http", address, "--grpc", grpcAddress)
}

// ServeBackend is the process of StartBackend.
func ServeBackend(f *flag.FlagSet) func(context.Context) error {
	address, grpcAddress := f.String("http", "", "where to serve HTTP"), f.String("grpc", "", "where to serve gRPC")
	return func(context.Context) error {
		failed := make(chan error, 2)
		if *grpcAddress != "" {
			go func() { failed <- serveEcho(*address, *grpcAddress) }()
		}
		server := &http.Server{Addr: *address, Handler: answers(*address), ReadHeaderTimeout: 5 * time.Second}
		go func() { failed <- server.ListenAndServe() }()
		return <-failed
	}
}

// The paths of a backend that do something else than answer with its name.
const (
	PathAnswer = "/path/"  // answers with the path
	BreakPath  = "/break"  // from then on all but the health check fails
	CallerPath = "/caller" // responds with the name, a space and the header x-forwarded-client-cert
)

func answers(name string) http.Handler {
	var broken atomic.Bool
	mux := http.NewServeMux()
	mux.HandleFunc(PathAnswer, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.Path) })
	mux.HandleFunc(BreakPath, func(http.ResponseWriter, *http.Request) { broken.Store(true) })
	mux.HandleFunc(CallerPath, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, name, " ", r.Header.Get("x-forwarded-client-cert"))
	})
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) })
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		if broken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, name)
	})
	return mux
}

// serveEcho answers every call with a name.
func serveEcho(name, address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return grpc.NewServer(grpc.ForceServerCodec(raw.Codec{}), grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		var request []byte
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
		answer := []byte(name)
		return stream.SendMsg(&answer)
	})).Serve(l)
}

// StartCaller starts this program as a gRPC client with a bootstrap file, which calls xds:///echo so many times a second.
func StartCaller(g *procs.Group, bootstrap string, perSecond int) (*procs.Process, *Log, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	p, err := g.Start(Caller, "env", "GRPC_XDS_BOOTSTRAP="+bootstrap, self, Caller, "--rate", fmt.Sprint(perSecond))
	if err != nil {
		return nil, nil, err
	}
	return p, &Log{path: p.Log}, nil
}

// Call is the process of StartCaller.
func Call(f *flag.FlagSet) func(context.Context) error {
	rate := f.Int("rate", 1, "calls a second")
	return func(ctx context.Context) error { return sendGRPC(ctx, "xds:///echo", *rate, os.Stdout) }
}
