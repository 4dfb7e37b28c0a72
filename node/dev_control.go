package node

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/node/devmode"
)

// Dev controls on the admin listener: POST /dev/cut?a=dc1&b=dc2, /dev/heal (one pair or all), /dev/kill-region?a=dc2,
// /dev/start-region?a=dc2; GET /dev/regions.

// find gives a region by name.
func (d *devRegions) find(name string) (*devRegion, error) {
	var names []string
	for _, r := range d.all {
		if r.config.Region == name {
			return r, nil
		}
		names = append(names, r.config.Region)
	}
	return nil, fault.New(fault.NotFound, "region %q does not exist; the regions are %s", name, strings.Join(names, ", "))
}

// setCut cuts or heals a pair; healing without names heals all.
func (d *devRegions) setCut(a, b string, cut bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a == "" && b == "" && !cut {
		clear(d.cut)
		return nil
	}
	x, err := d.find(a)
	if err != nil {
		return err
	}
	y, err := d.find(b)
	if err != nil {
		return err
	}
	if x == y {
		return fault.New(fault.Invalid, "cannot cut or heal the network between a region and itself").WithHint("specify two different regions")
	}
	if cut {
		d.cut[pair(x.number, y.number)] = true
	} else {
		delete(d.cut, pair(x.number, y.number))
	}
	return nil
}

// kill stops a region. Nobody hears of it: it is cut off first.
func (d *devRegions) kill(name string) error {
	r, err := d.find(name)
	if err != nil {
		return err
	}
	if r.running() == nil {
		return fault.New(fault.Conflict, "region %s is not running", name).WithHint("supercluster dev start-region %s", name)
	}
	d.mu.Lock()
	var undo [][2]int
	for _, other := range d.all {
		if p := pair(r.number, other.number); other != r && !d.cut[p] {
			d.cut[p] = true
			undo = append(undo, p)
		}
	}
	d.mu.Unlock()
	r.end()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range undo {
		delete(d.cut, p)
	}
	return nil
}

func (d *devRegions) restart(ctx context.Context, name string) error {
	r, err := d.find(name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return d.start(ctx, context.WithoutCancel(ctx), r, nil)
}

// devState is what GET /dev/regions answers.
type devState struct {
	Regions []devRegionState `json:"regions"`
	Cuts    [][2]string      `json:"cuts"`
	Delay   string           `json:"delay"`
}

type devRegionState struct {
	Region  string `json:"region"`
	Running bool   `json:"running"`
	GRPC    string `json:"grpc"`
	HTTP    string `json:"http"`
	DNS     string `json:"dns"`
}

func (d *devRegions) state() devState {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := devState{Delay: d.delay.String(), Cuts: [][2]string{}}
	for _, r := range d.all {
		l := r.config.Listen
		s.Regions = append(s.Regions, devRegionState{r.config.Region, r.running() != nil, l.GRPC, l.HTTP, l.DNS})
		for _, other := range d.all[r.number+1:] {
			if d.cut[pair(r.number, other.number)] {
				s.Cuts = append(s.Cuts, [2]string{r.config.Region, other.config.Region})
			}
		}
	}
	return s
}

// handle adds the controls to the admin listener. A page in a browser must not cut regions: what it may send without
// asking has an Origin.
func (d *devRegions) handle(mux *http.ServeMux) {
	mux.HandleFunc("GET /dev/regions", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(d.state())
	})
	for name, do := range map[string]func(ctx context.Context, a, b string) error{
		"cut":          func(_ context.Context, a, b string) error { return d.setCut(a, b, true) },
		"heal":         func(_ context.Context, a, b string) error { return d.setCut(a, b, false) },
		"kill-region":  func(_ context.Context, a, _ string) error { return d.kill(a) },
		"start-region": func(ctx context.Context, a, _ string) error { return d.restart(ctx, a) },
	} {
		mux.HandleFunc("POST /dev/"+name, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Origin") != "" {
				http.Error(w, "requests from web pages are not allowed", http.StatusForbidden)
				return
			}
			if err := do(r.Context(), r.URL.Query().Get("a"), r.URL.Query().Get("b")); err != nil {
				w.Header().Set(devmode.ErrorKindHeader, fault.KindOf(err).String())
				http.Error(w, err.Error(), http.StatusConflict)
				return
			}
			w.WriteHeader(http.StatusNoContent)
		})
	}
}
