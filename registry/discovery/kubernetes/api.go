package kubernetes

import (
	"context"
	"errors"
	"io"
	"net/url"
	"strconv"
	"time"

	"supercluster/internal/base/retry"
	"supercluster/registry/discovery"
	"supercluster/registry/discovery/httpsource"
)

const (
	pageSize    = 250
	pageTimeout = time.Minute
	// maxEvent is several times the size of the largest object that etcd stores.
	maxEvent = 16 << 20
	// watchTime is when the API server ends a watch. A connection that has not ended watchGrace later is dead.
	watchTime  = 45 * time.Second
	watchGrace = 15 * time.Second
)

// apiServer reads EndpointSlices.
type apiServer struct {
	client   *httpsource.Client
	selector string
}

func (a *apiServer) request(namespace string, query url.Values) httpsource.Request {
	path := "/apis/discovery.k8s.io/v1"
	if namespace != "" {
		path += "/namespaces/" + url.PathEscape(namespace)
	}
	if a.selector != "" {
		query.Set("labelSelector", a.selector)
	}
	return httpsource.Request{Path: path + "/endpointslices", Query: query}
}

// list returns the resource version of the list. It asks for none, which makes the read consistent.
func (a *apiServer) list(ctx context.Context, namespace string, add func(*endpointSlice) error) (version string, err error) {
	for query := (url.Values{"limit": {strconv.Itoa(pageSize)}}); ; {
		var page struct {
			Metadata struct{ ResourceVersion, Continue string }
			Items    []endpointSlice
		}
		if _, err := a.client.Call(ctx, pageTimeout, a.request(namespace, query), &page); err != nil {
			return "", err
		}
		next := page.Metadata.Continue
		if page.Metadata.ResourceVersion == "" || next != "" && next == query.Get("continue") {
			return "", a.client.Unexpected()
		}
		for i := range page.Items {
			if err := add(&page.Items[i]); err != nil {
				return "", err
			}
		}
		if next == "" {
			return page.Metadata.ResourceVersion, nil
		}
		query.Set("continue", next)
	}
}

// watch follows the EndpointSlices of one namespace, or of all.
type watch struct {
	api                *apiServer
	namespace, version string
	catalog            *catalog
	sink               discovery.Sink
}

type event struct {
	Type   string
	Object struct {
		endpointSlice
		// These are the fields of the Status in an ERROR event.
		Code    int
		Message string
	}
}

// run renews the watch until a time.
func (w *watch) run(ctx context.Context, until time.Time) error {
	for start := time.Now(); start.Before(until); start = time.Now() {
		if err := w.receive(ctx); err != nil {
			return err
		}
		retry.Sleep(ctx, retry.MaxPause-time.Since(start)) // in case a proxy ends each watch at once
	}
	return nil
}

// receive returns nil when the API server ends the watch in order.
func (w *watch) receive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, watchTime+watchGrace)
	defer cancel()
	client := w.api.client
	res, err := client.Open(ctx, w.api.request(w.namespace, url.Values{
		"watch": {"true"}, "allowWatchBookmarks": {"true"}, "resourceVersion": {w.version},
		"timeoutSeconds": {strconv.Itoa(int(watchTime.Seconds()))},
	}))
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	for events := httpsource.NewStream(res.Body, maxEvent); ; {
		w.sink.Contact()
		var e event
		if err := events.Next(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return client.Explain(err)
		}
		switch e.Type {
		case "ADDED", "MODIFIED", "DELETED":
			if err := w.catalog.update(&e.Object.endpointSlice, e.Type == "DELETED", w.sink); err != nil {
				return err
			}
		case "BOOKMARK":
		case "ERROR":
			return client.Rejection(e.Object.Code, e.Object.Message)
		default:
			return client.Unexpected()
		}
		if version := e.Object.Metadata.ResourceVersion; version != "" {
			w.version = version
		}
	}
}
