//go:build integration

package scenario

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
)

// command has the fields of all commands.
type command struct {
	ID                                         int
	Op, Handle, Name, Type, Prefix             string
	Tenant, Namespace                          string
	Shared, Service, Region, Instance, Address string
	Servers, Path                              []string
	Default, Defaults, Value, Fallback         any
	Context                                    object
	Summary, Optional, Previous                bool
	Version                                    uint64
	Port                                       uint32
	TTL                                        int64  `json:"ttl_ms"`
	TokenFile                                  string `json:"token_file"`
	CAFile                                     string `json:"ca_file"`
	CacheFile                                  string `json:"cache_file"`

	Lock            string
	Key, Data       []byte
	Token, Revision uint64
	Permits         int
	Lease           int64 `json:"lease,string"`
	Timeout         int64 `json:"timeout_ms"`
}

// goDriver executes commands with the public API of package client.
type goDriver struct {
	client  *client.Client
	flags   *client.FlagSet
	handles map[string]goHandle
	held    sync.Map // leases and leaderships, by handle

	mu  sync.Mutex
	out *json.Encoder
}

// goHandle is a handle of any type, or a registration.
type goHandle struct {
	get    func() status
	origin func(path ...string) string
	close  func(context.Context) error
}

func runGoDriver(in io.Reader, out io.Writer) error {
	g := &goDriver{handles: map[string]goHandle{}, out: json.NewEncoder(out)}
	for decoder := json.NewDecoder(in); ; {
		var c command
		switch err := decoder.Decode(&c); {
		case errors.Is(err, io.EOF) && g.client == nil:
			return nil
		case errors.Is(err, io.EOF):
			return g.client.Close()
		case err != nil:
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience/2)
		result, err := g.execute(ctx, &c)
		cancel()
		if err != nil {
			g.print(object{"id": c.ID, "error": failure{kindOf(err), err.Error()}})
		} else {
			g.print(object{"id": c.ID, "result": result})
		}
	}
}

func (g *goDriver) print(line object) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.out.Encode(line); err != nil {
		panic(err)
	}
}

func kindOf(err error) string {
	if err == nil {
		return ""
	}
	return client.KindOf(err).String()
}

func (g *goDriver) execute(ctx context.Context, c *command) (any, error) {
	switch c.Op {
	case "connect":
		return nil, g.connect(c)
	case "watch":
		if c.Type == "int" {
			return watchEntry[int64](ctx, g, c)
		}
		return watchEntry[any](ctx, g, c)
	case "prefix":
		return g.watchPrefix(ctx, c)
	case "layers":
		return g.watchLayers(ctx, c)
	case "service":
		return g.watchService(ctx, c)
	case "secret":
		return g.watchSecret(ctx, c)
	case "reveal":
		return g.reveal(ctx, c)
	case "flag":
		return g.evaluate(ctx, c)
	case "overrides":
		set, err := g.client.Flags(ctx)
		if err != nil {
			return nil, err
		}
		return append([]string{}, set.Overrides()...), nil
	case "put":
		return g.client.PutJSON(ctx, c.Name, c.Value)
	case "register":
		return nil, g.register(ctx, c)
	case "get":
		return g.handles[c.Handle].get(), nil
	case "origin":
		if layer := g.handles[c.Handle].origin(c.Path...); layer != "" {
			return layer, nil
		}
		return json.RawMessage("null"), nil
	case "close":
		defer delete(g.handles, c.Handle)
		return nil, g.handles[c.Handle].close(ctx)
	default:
		return g.coordinate(ctx, c)
	}
}

func (g *goDriver) connect(c *command) error {
	config := client.Config{
		Servers: c.Servers, Tenant: c.Tenant, Namespace: c.Namespace, CacheFile: c.CacheFile,
		OnError: func(err error) { g.print(object{"event": "error", "kind": kindOf(err), "message": err.Error()}) },
	}
	if c.TokenFile != "" {
		config.Token = client.TokenFile(c.TokenFile)
	}
	if c.CAFile != "" {
		ca, err := os.ReadFile(c.CAFile)
		if err != nil {
			return err
		}
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
		if !config.TLS.RootCAs.AppendCertsFromPEM(ca) {
			return fmt.Errorf("%s contains no certificate", c.CAFile)
		}
	}
	var err error
	g.client, err = client.New(config)
	return err
}

// observable is what all handles have in common.
type observable[T any] interface {
	OnChange(func(T)) func()
	Status() client.Status
	Close()
}

// track stores a handle, prints its changes, and returns its first value. view converts a value for printing.
func track[T any](g *goDriver, id string, h observable[T], get func() T, view func(T) any) any {
	h.OnChange(func(value T) { g.print(object{"event": "change", "handle": id, "value": view(value)}) })
	g.handles[id] = goHandle{
		get: func() status {
			s := h.Status()
			return status{
				Value: view(get()), Revision: s.Revision, AgeMS: float64(s.Age.Milliseconds()),
				Connected: s.Connected, Exists: s.Exists, FromCache: s.FromCache, Error: kindOf(s.Err),
			}
		},
		close: func(context.Context) error {
			h.Close()
			return nil
		},
	}
	return view(get())
}

func unchanged[T any](value T) any { return value }

func watchEntry[T any](ctx context.Context, g *goDriver, c *command) (any, error) {
	var options []client.Option
	if c.Default != nil {
		var value T
		if err := json.Unmarshal([]byte(encode(c.Default)), &value); err != nil {
			return nil, err
		}
		options = append(options, client.Default(value))
	}
	h, err := client.Watch[T](ctx, g.client, c.Name, options...)
	if err != nil {
		return nil, err
	}
	return track(g, c.Handle, h, h.Get, unchanged[T]), nil
}

func (g *goDriver) watchPrefix(ctx context.Context, c *command) (any, error) {
	h, err := client.WatchPrefix[any](ctx, g.client, c.Prefix)
	if err != nil {
		return nil, err
	}
	return track(g, c.Handle, h, h.All, func(entries object) any {
		if !c.Summary {
			return entries
		}
		var sum int64
		for _, value := range entries {
			number, _ := value.(json.Number)
			if n, err := number.Int64(); err == nil {
				sum += n
			}
		}
		return object{"count": len(entries), "sum": sum}
	}), nil
}

func (g *goDriver) watchLayers(ctx context.Context, c *command) (any, error) {
	h, err := client.WatchLayers[object](ctx, g.client, client.Layers{Defaults: c.Defaults, Shared: c.Shared, Service: c.Service, Region: c.Region})
	if err != nil {
		return nil, err
	}
	first := track(g, c.Handle, h, h.Get, unchanged[object])
	tracked := g.handles[c.Handle]
	tracked.origin = h.Origin
	g.handles[c.Handle] = tracked
	return first, nil
}

func (g *goDriver) watchService(ctx context.Context, c *command) (any, error) {
	h, err := g.client.WatchService(ctx, c.Name, client.ServiceOptions{})
	if err != nil {
		return nil, err
	}
	return track(g, c.Handle, h, h.Get, func(service client.Service) any {
		addresses := []string{}
		for _, endpoint := range service.Endpoints {
			if endpoint.Priority == service.Endpoints[0].Priority {
				addresses = append(addresses, endpoint.HostPort())
			}
		}
		slices.Sort(addresses)
		return addresses
	}), nil
}

func (g *goDriver) watchSecret(ctx context.Context, c *command) (any, error) {
	var options []client.SecretOption
	if c.Optional {
		options = append(options, client.Optional())
	}
	h, err := g.client.WatchSecret(ctx, c.Name, options...)
	if err != nil {
		return nil, err
	}
	return track(g, c.Handle, h, h.Get, showSecret), nil
}

func (g *goDriver) reveal(ctx context.Context, c *command) (_ any, err error) {
	var secret client.Secret
	switch {
	case c.Version > 0:
		secret, err = g.client.SecretVersion(ctx, c.Name, c.Version)
	case c.Previous:
		secret, err = g.client.PreviousSecret(ctx, c.Name)
	default:
		secret, err = g.client.Secret(ctx, c.Name)
	}
	return showSecret(secret), err
}

func showSecret(secret client.Secret) any {
	if !secret.Exists() {
		return nil
	}
	return revealed(secret.Version, secret.Fields())
}

func (g *goDriver) evaluate(ctx context.Context, c *command) (any, error) {
	if g.flags == nil {
		var err error
		if g.flags, err = g.client.Flags(ctx); err != nil {
			return nil, err
		}
	}
	switch fallback := c.Fallback.(type) {
	case bool:
		return details(g.flags.Bool(c.Name, fallback), c.Context), nil
	case string:
		return details(g.flags.String(c.Name, fallback), c.Context), nil
	case float64:
		return details(g.flags.Float(c.Name, fallback), c.Context), nil
	default:
		return details(g.flags.Object(c.Name, fallback), c.Context), nil
	}
}

func details[T any](flag *client.Flag[T], attributes object) evaluation {
	d := flag.Details(attributes)
	return evaluation{d.Value, d.Variant, d.Reason}
}

func (g *goDriver) register(ctx context.Context, c *command) error {
	instance := &pb.Instance{Service: c.Service, Id: c.Instance, Address: c.Address, Port: c.Port}
	registration, err := g.client.Register(ctx, instance, client.TTL(time.Duration(c.TTL)*time.Millisecond))
	if err == nil {
		g.handles[c.Handle] = goHandle{close: registration.Close}
	}
	return err
}
