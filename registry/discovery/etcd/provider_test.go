package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testdiscovery"
)

// fakeEtcd serves one key on each page, and the watch responses that it is sent.
type fakeEtcd struct {
	etcdserverpb.UnimplementedKVServer
	etcdserverpb.UnimplementedWatchServer
	etcdserverpb.UnimplementedAuthServer
	responses chan *etcdserverpb.WatchResponse

	mu       sync.Mutex
	revision int64
	keys     []*mvccpb.KeyValue
	// token is the one that is valid.
	token  int
	silent bool
}

func (f *fakeEtcd) change(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fakeEtcd) Authenticate(_ context.Context, r *etcdserverpb.AuthenticateRequest) (*etcdserverpb.AuthenticateResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Password != "secret-1" {
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	return &etcdserverpb.AuthenticateResponse{Token: strconv.Itoa(f.token)}, nil
}

func (f *fakeEtcd) Range(ctx context.Context, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.silent:
		<-ctx.Done()
		return nil, ctx.Err()
	case !slices.Equal(metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameGRPC), []string{strconv.Itoa(f.token)}):
		return nil, rpctypes.ErrGRPCInvalidAuthToken
	case string(r.Key) != "/services/" && r.Revision != f.revision:
		return nil, fmt.Errorf("a later page was read at the revision %d", r.Revision)
	}
	res := &etcdserverpb.RangeResponse{Header: &etcdserverpb.ResponseHeader{Revision: f.revision}}
	if at := slices.IndexFunc(f.keys, func(kv *mvccpb.KeyValue) bool { return string(kv.Key) >= string(r.Key) }); at >= 0 {
		res.Kvs, res.More = f.keys[at:at+1], at+1 < len(f.keys)
	}
	return res, nil
}

func (f *fakeEtcd) Watch(stream etcdserverpb.Watch_WatchServer) error {
	for {
		select {
		case <-stream.Context().Done():
			return nil
		case res := <-f.responses:
			if err := stream.Send(res); err != nil {
				return err
			}
		}
	}
}

func keyValue(key, value string) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{Key: []byte("/services/" + key), Value: []byte(value)}
}

func (f *fakeEtcd) put(key, value string) {
	kv := keyValue(key, value)
	f.change(func() {
		f.revision++
		kv.ModRevision = f.revision
	})
	f.responses <- &etcdserverpb.WatchResponse{Events: []*mvccpb.Event{{Kv: kv}}}
}

func follow(t *testing.T, endpoints ...string) (*testdiscovery.Rig, *fakeEtcd, <-chan error) {
	r, server := testdiscovery.New(t), grpc.NewServer()
	f := &fakeEtcd{responses: make(chan *etcdserverpb.WatchResponse), revision: 10, keys: []*mvccpb.KeyValue{
		keyValue("excluded/a", "?"), keyValue("no-id", "10.0.0.9:80"), keyValue("web/a", "10.0.0.1:80"), keyValue("web/b/c", "10.0.0.2:80"),
	}}
	etcdserverpb.RegisterKVServer(server, f)
	etcdserverpb.RegisterWatchServer(server, f)
	etcdserverpb.RegisterAuthServer(server, f)
	go func() { _ = server.Serve(r.Listener()) }()
	t.Cleanup(server.Stop)
	spec := &pb.EtcdDiscovery{Endpoints: endpoints, Prefix: "/services", Username: "reader", PasswordSecret: "password"}
	result := r.Follow(r.Provider(New, &pb.Discovery{Etcd: spec}))
	r.Expect("web/a 10.0.0.1:80 PASSING", "web/b/c 10.0.0.2:80 PASSING")
	return r, f, result
}

func TestFollow_ListsAgainAfterCompactionAndRestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, f, _ := follow(t, "http://a.test")
		f.put("web/a", "hunter2")
		r.Expect("web/b/c 10.0.0.2:80 PASSING")
		if problems := r.Problems(); len(problems) != 2 || strings.Contains(fmt.Sprint(problems), "hunter2") {
			t.Errorf("got the problems %v", problems)
		}
		f.change(func() { f.keys = f.keys[2:3] })
		f.responses <- &etcdserverpb.WatchResponse{Canceled: true, CompactRevision: 11}
		r.Expect("web/a 10.0.0.1:80 PASSING")
		if len(r.Problems()) > 0 {
			t.Errorf("got the problems %v", r.Problems())
		}
		f.change(func() { f.revision, f.keys = 3, []*mvccpb.KeyValue{keyValue("web/old", "10.0.0.3:80")} })
		time.Sleep(checkEvery)
		r.Expect("web/old 10.0.0.3:80 PASSING")
	})
}

func TestFollow_RenewsItsToken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, f, result := follow(t, "http://a.test")
		f.change(func() { f.token++ })
		time.Sleep(2 * checkEvery)
		f.put("web/a", "10.0.0.1:81")
		r.Expect("web/a 10.0.0.1:81 PASSING", "web/b/c 10.0.0.2:80 PASSING")
		r.SetSecret("wrong")
		f.change(func() { f.token++ })
		r.Fails(result, "did not accept the credentials")
	})
}

func TestFollow_LeavesSilentMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, f, result := follow(t, "http://a.test", "http://b.test:1")
		f.change(func() { f.silent = true })
		r.Fails(result, "b.test:1 did not respond")
		r.Expect("web/a 10.0.0.1:80 PASSING", "web/b/c 10.0.0.2:80 PASSING")
		if !slices.Equal(r.Dialed(), []string{"a.test:2379", "b.test:1"}) {
			t.Errorf("dialed %v", r.Dialed())
		}
	})
}

func TestParseValue(t *testing.T) {
	for value, want := range map[string]string{
		"\ufeff10.0.0.1:80\r\n":                 "10.0.0.1 80 map[]",
		"[fd00::1]:80":                          "fd00::1 80 map[]",
		`"db.example.org:5432"`:                 "db.example.org 5432 map[]",
		"https://a.example/path":                "a.example 443 map[]",
		"grpc://u:p@[::1]:9000":                 "::1 9000 map[]",
		`{"Op":0,"Addr":"a:1","Metadata":null}`: "a 1 map[]",
		`{"Op":0,"Addr":"a:1","Metadata":"v2"}`: "a 1 map[metadata:v2]",
		`{"Op":1,"Addr":"a:1"}`:                 "deleted",
		`{"address":"fd00::1","port":"2","metadata":{"a":[1, 2],"b":true}}`: "fd00::1 2 map[a:[1,2] b:true]",
		`{"host":"a","port":2,"unknown":1}`:                                 "a 2 map[]",
		"":                                                                  errFormat.Error(),
		"a":                                                                 errFormat.Error(),
		"grpc://a":                                                          errFormat.Error(),
		`{"address":"a:1"`:                                                  errFormat.Error(),
		"a:0":                                                               errPort.Error(),
		`{"address":"a","port":65536}`:                                      errPort.Error(),
		`{"address":"a:1","health":"down"}`:                                 errHealth.Error(),
		`{"address":"a:1","ports":{"hidden":"x"}}`: "the field ports has the wrong type",
		strings.Repeat(" ", maxValue) + "a:1":      errTooLarge.Error(),
	} {
		got := "deleted"
		if e, err := parseValue([]byte(value)); err != nil {
			got = err.Error()
		} else if e != nil {
			got = fmt.Sprint(e.Address, " ", e.Port, e.Metadata)
		}
		if got != want {
			t.Errorf("%.80q: got %s, want %s", value, got, want)
		}
	}
}

// All forms of an address agree, and a damaged one is either rejected or complete.
func TestParseValue_Random(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		host, port := []string{"10.0.0.1", "fd00::1", "a.example.org"}[random.IntN(3)], 1+random.Uint32N(65535)
		address := net.JoinHostPort(host, fmt.Sprint(port))
		object, _ := json.Marshal(map[string]any{"address": host, "port": port})
		for _, value := range [][]byte{[]byte(address), []byte("http://" + address + "/"), []byte(`{"Addr":"` + address + `"}`), object} {
			if e, err := parseValue(value); err != nil || e.Address != host || e.Port != port {
				t.Fatalf("%s: got %v, %v", value, e, err)
			}
			value[random.IntN(len(value))] = byte(random.IntN(256))
			if e, err := parseValue(value); err == nil && (e.Address == "" || e.Port == 0 || e.Port > 65535) {
				t.Fatalf("%q: got %v", value, e)
			}
		}
	}
}

func TestFollow_NamesAWrongScheme(t *testing.T) {
	for scheme, want := range map[string]string{"http": "use https://", "https": "use http://"} {
		r := testdiscovery.New(t)
		go func() { // like etcd, close a connection that starts with the wrong protocol
			for conn, err := r.Listener().Accept(); err == nil; conn, err = r.Listener().Accept() {
				for range map[string]int{"http": 2, "https": 1}[scheme] { // gRPC sends its preface and its settings
					_, _ = conn.Read(make([]byte, 1<<16))
				}
				_ = conn.Close()
			}
		}()
		r.Fails(r.Follow(r.Provider(New, &pb.Discovery{Etcd: &pb.EtcdDiscovery{Endpoints: []string{scheme + "://a.test"}}})), want)
	}
}
