package client

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// Layers lists the sources of a layered configuration, in ascending order of precedence. Each is
// optional, and must be an object.
type Layers struct {
	// Defaults is a struct or a map, which is converted with encoding/json.
	Defaults any
	// Shared, Service and Region are the names of config entries, which do not have to exist. The
	// server replaces {region} in a name with the name of its region.
	Shared, Service, Region string
}

var layerNames = [...]string{"defaults", "shared", "service", "region"}

// layered holds the objects of the layers, in the order of layerNames, and the result of the merge.
type layered struct {
	layers [len(layerNames)]map[string]any
	merged map[string]any
}

// A LayeredHandle holds the merged value of several layers. It is safe for concurrent use.
type LayeredHandle[T any] struct {
	Handle[T]
	objects atomic.Pointer[layered]
}

// WatchLayers returns a handle for the merged layers. Objects are merged recursively, any other value
// replaces the lower one, and null sets nothing. An empty entry is an empty layer. Decoding and
// waiting are as for [Watch].
func WatchLayers[T any](ctx context.Context, c *Client, layers Layers, opts ...Option) (*LayeredHandle[T], error) {
	d, err := newDecoder[T](opts)
	if err != nil {
		return nil, err
	}
	if d.hasDefault || d.raw {
		return nil, fault.New(fault.Invalid, "the Default and Raw options do not apply to layers")
	}
	h := &LayeredHandle[T]{}
	v := &layersView[T]{handle: h, decoder: d, names: [...]string{"", layers.Shared, layers.Service, layers.Region}}
	if layers.Defaults != nil {
		text, err := json.Marshal(layers.Defaults)
		if err == nil {
			err = unmarshal(string(text), &v.defaults, true)
		}
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "the defaults must be a struct or a map")
		}
	}
	sel := selector{Kind: "config", ExpandRegion: true}
	for _, name := range v.names {
		if name != "" && !slices.Contains(sel.Names, name) {
			sel.Names = append(sel.Names, name)
		}
	}
	v.label = strings.Join(append([]string{layerNames[0]}, sel.Names...), " + ")
	if len(sel.Names) > 0 {
		err = c.hub.subscribe(ctx, sel, &h.subscription, v)
	} else { // the value never changes, so the target does not join the stream
		h.hub, h.target, h.view = c.hub, &target{connected: true}, v
		err = c.hub.attach(&h.subscription)
	}
	if err != nil {
		return nil, err
	}
	return h, nil
}

// Origin returns the highest layer that sets a path of keys: "defaults", "shared", "service" or
// "region". It returns "" if the merged value does not contain the path.
func (h *LayeredHandle[T]) Origin(path ...string) string {
	objects := h.objects.Load()
	if contains(objects.merged, path) {
		for i, layer := range slices.Backward(objects.layers[:]) {
			if layer != nil && contains(layer, path) {
				return layerNames[i]
			}
		}
	}
	return ""
}

func contains(value any, path []string) bool {
	for _, key := range path {
		object, _ := value.(map[string]any)
		value = object[key]
	}
	return value != nil
}

// merge applies a layer to an object. It copies the objects of the layer.
func merge(into, layer map[string]any) {
	for key, value := range layer {
		switch value := value.(type) {
		case nil: // in YAML, a key whose children are all commented out
		case map[string]any:
			lower, ok := into[key].(map[string]any)
			if !ok {
				lower = map[string]any{}
				into[key] = lower
			}
			merge(lower, value)
		default:
			into[key] = value
		}
	}
}

// layersView derives a value from the defaults and up to three entries.
type layersView[T any] struct {
	handle   *LayeredHandle[T]
	decoder  *decoder[T]
	defaults map[string]any
	names    [len(layerNames)]string
	label    string
	// source is the JSON that the value was decoded from.
	source string
	status valueStatus
}

func (v *layersView[T]) update(c *contents, _ []string) error {
	var value *T
	objects, source, err := v.combine(c.entries)
	if err == nil && source != v.source {
		value, err = v.decoder.decode(&pb.TargetEntry{Name: v.label, Format: "json", Value: source})
	}
	if err != nil && v.source == "" {
		return err
	}
	if err != nil && !sameError(err, v.status.err) {
		v.handle.hub.report(err)
	}
	v.status.exists, v.status.err = len(c.entries) > 0, err
	if err == nil {
		v.source, v.status.revision, v.status.fromCache = source, c.revision, c.fromCache
		v.handle.objects.Store(objects)
	}
	v.handle.publish(value, v.status)
	return nil
}

// combine merges the layers, and also returns the result as JSON.
func (v *layersView[T]) combine(all entries) (*layered, string, error) {
	objects := &layered{merged: map[string]any{}}
	objects.layers[0] = v.defaults
	for i, name := range v.names {
		if e := all[name]; e != nil {
			var err error
			if objects.layers[i], err = parseLayer(e); err != nil {
				return nil, "", fault.Wrap(fault.Decode, err, "cannot use %q as the %s layer", name, layerNames[i])
			}
		}
		merge(objects.merged, objects.layers[i])
	}
	text, err := json.Marshal(objects.merged)
	return objects, string(text), err
}

func parseLayer(e *pb.TargetEntry) (object map[string]any, err error) {
	text := trimJSON(e.GetValue())
	if e.GetError() != "" {
		return nil, errors.New(e.GetError())
	}
	if text == "" || text == "null" {
		return map[string]any{}, nil
	}
	if !strings.HasPrefix(text, "{") {
		return nil, errors.New("the value is not an object")
	}
	err = unmarshal(text, &object, true)
	return object, err
}

func (v *layersView[T]) rejects(string) bool { return v.status.err != nil }

func (v *layersView[T]) stop() { v.handle.changes.close() }
