package data

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"supercluster/client"
	"supercluster/internal/base/fault"
)

// FromClient returns the source that reads from a region. It calls onStatus with the first status of
// each handle and with every later one, possibly concurrently.
func FromClient(c *client.Client, onStatus func(client.Status)) Source {
	return func(ctx context.Context, key Key, changed func()) (Handle, error) {
		o := opener{client: c, key: key, changed: changed, onStatus: onStatus}
		switch {
		case key.Kind == Service:
			return o.service(ctx)
		case key.Kind == Instances:
			return o.instances(ctx)
		case key.Kind == Services:
			return o.services(ctx)
		case key.Kind == Flag:
			return o.flag(ctx)
		case key.Kind == Secret:
			return o.secret(ctx)
		case key.Raw:
			return openEntries[string](ctx, o, client.Raw())
		default:
			return openEntries[any](ctx, o)
		}
	}
}

type opener struct {
	client   *client.Client
	key      Key
	changed  func()
	onStatus func(client.Status)
}

// reporter is the part that all handles of the client have in common.
type reporter interface {
	Status() client.Status
	OnStatus(func(client.Status)) (stop func())
}

// monitor follows the status of a handle. usable fails while problem reports a record that cannot
// be decoded, which would otherwise look like a missing or unchanged one.
func (o opener) monitor(h reporter, problem func() error) (usable func() error, stop func()) {
	var mu sync.Mutex
	var undecodable error
	usable = func() error {
		mu.Lock()
		defer mu.Unlock()
		was, err := undecodable, problem()
		if e, ok := fault.As(err); ok && e.Kind == fault.Decode {
			// The cause may quote the value.
			undecodable = fault.New(fault.Invalid, "%s: it cannot be decoded", strings.TrimSuffix(e.Message, " as interface {}"))
		} else if err == nil { // a connection error hides whether the entry was fixed
			undecodable = nil
		}
		if (was == nil) != (undecodable == nil) {
			o.changed()
		}
		return undecodable
	}
	stop = h.OnStatus(func(status client.Status) {
		_ = usable() // announces a change; the next reader gets the error
		o.onStatus(status)
	})
	o.onStatus(h.Status())
	return usable, stop
}

func openEntries[T any](ctx context.Context, o opener, opts ...client.Option) (Handle, error) {
	prefix, names := "", o.key.Names()
	if o.key.Kind == Prefix {
		prefix, names = o.key.Name, nil
	}
	h, err := client.WatchStaged[T](ctx, o.client, prefix, names, opts...)
	if err != nil {
		return Handle{}, err
	}
	h.OnChange(func(map[string]T) { o.changed() })
	usable, _ := o.monitor(h, func() error {
		if rejected := h.Rejected(); len(rejected) > 0 {
			return rejected[slices.Min(slices.Collect(maps.Keys(rejected)))]
		}
		return nil
	})
	return Handle{Close: h.Close, Stage: func() (Snapshot, error) {
		all, accept := h.Snapshot()
		entries := map[string]any{}
		for name, value := range all {
			entries[name] = normalize(value)
		}
		return Snapshot{Value: entries, Cached: h.Status().FromCache, Accept: accept}, usable()
	}}, nil
}

func (o opener) service(ctx context.Context) (Handle, error) {
	h, err := o.client.WatchService(ctx, o.key.Name, client.ServiceOptions{Port: o.key.Port, Tag: o.key.Tag, Zone: o.key.Zone})
	if err != nil {
		return Handle{}, err
	}
	return follow(o, &h.Handle, func(s client.Service) any {
		endpoints := []Endpoint{}
		for _, e := range s.Endpoints {
			endpoints = append(endpoints, endpointOf(e, nil))
		}
		return Arrange(endpoints)
	}), nil
}

func (o opener) instances(ctx context.Context) (Handle, error) {
	h, err := o.client.WatchInstances(ctx, o.key.Name, client.ServiceOptions{Port: o.key.Port, Tag: o.key.Tag, Zone: o.key.Zone})
	if err != nil {
		return Handle{}, err
	}
	return follow(o, h, func(s client.Instances) any {
		endpoints := []Endpoint{}
		for _, e := range s.Endpoints {
			endpoints = append(endpoints, endpointOf(e.Endpoint, &labels{e.Tags, e.Metadata}))
		}
		return Arrange(endpoints)
	}), nil
}

func (o opener) services(ctx context.Context) (Handle, error) {
	h, err := o.client.WatchServices(ctx)
	if err != nil {
		return Handle{}, err
	}
	return follow(o, h, func(all []client.ListedService) any { return all }), nil
}

// follow adapts a handle of the client, whose values it converts.
func follow[T any](o opener, h *client.Handle[T], convert func(T) any) Handle {
	h.OnChange(func(T) { o.changed() })
	usable, _ := o.monitor(h, func() error { return h.Status().Err })
	return Handle{Close: h.Close, Get: func() (any, error) { return convert(h.Get()), usable() }}
}

func endpointOf(e client.Endpoint, l *labels) Endpoint {
	return Endpoint{
		Instance: e.Instance, Address: e.Address, Port: e.Port, Weight: e.Weight, Share: Decimal(e.Share),
		Priority: e.Priority, Health: e.Health, Region: e.Region, Zone: e.Zone, labels: l,
	}
}

// flag uses the one subscription of the client to all flags.
func (o opener) flag(ctx context.Context) (Handle, error) {
	set, err := o.client.Flags(ctx)
	if err != nil {
		return Handle{}, err
	}
	name := o.key.Name
	stopChanges := set.OnChange(func([]string) { o.changed() })
	usable, stopStatus := o.monitor(set, func() error { return set.Rejected()[name] })
	boolean, text, number, object := set.Bool(name, false), set.String(name, ""), set.Float(name, 0), set.Object(name, nil)
	evaluate := Evaluator(func(attributes map[string]any) (any, bool) {
		if d := boolean.Details(attributes); d.ErrorCode == "" {
			return d.Value, true
		}
		if d := text.Details(attributes); d.ErrorCode == "" {
			return d.Value, true
		}
		if d := number.Details(attributes); d.ErrorCode == "" {
			return Number(d.Value), true
		}
		d := object.Details(attributes)
		return normalize(d.Value), d.ErrorCode == ""
	})
	return Handle{
		Get:   func() (any, error) { return evaluate, usable() },
		Close: func() { stopChanges(); stopStatus() },
	}, nil
}
