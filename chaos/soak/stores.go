package soak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
)

// localRead reads the copy of the node that receives the request.
var localRead = &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL}

// addLedgers adds a ledger for each API that stores data, in each tenant of each region.
func (r *run) addLedgers(ctx context.Context) error {
	for _, u := range r.users() {
		everywhere := u.everywhere()
		r.addLedger("config", u, configStore(u, "default", u.region.Name+"/own/", everywhere))
		r.addLedger("forwarded writes", u, configStore(u, "default", u.region.next().Name+"/forwarded/", everywhere))
		r.addLedger("keys", u, keyStore(u, "native/", []*user{u}))
		r.addLedger("etcd keys", u, etcdStore(u))
		r.addLedger("Consul keys", u, consulStore(u))
		r.addLedger("secrets", u, secretStore(u, u.region.Name+"/copied/", []*user{u, u.in(u.region.next())}, u.region.next().Name))
		r.addLedger("Vault API", u, vaultStore(u))
		r.addLedger("instances", u, instanceStore(u, everywhere))
		hooks, err := r.webhookStore(ctx, u)
		if err != nil {
			return err
		}
		r.addLedger("webhooks", u, hooks)
	}
	return nil
}

// unlessMissing treats the deletion of something that does not exist as a success.
func unlessMissing(err error) error {
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}

func (u *user) putText(ctx context.Context, name, value string) error {
	_, err := u.PutConfig(ctx, &pb.Config{Name: name, Value: []byte(value), Format: pb.Format_FORMAT_TEXT})
	return err
}

func configStore(u *user, namespace, prefix string, readers []*user) store {
	return store{
		readers: readers,
		put: func(ctx context.Context, key, value string) error {
			_, err := u.PutConfig(ctx, &pb.Config{Namespace: namespace, Name: prefix + key, Value: []byte(value), Format: pb.Format_FORMAT_TEXT})
			return err
		},
		remove: func(ctx context.Context, key string) error {
			request := &pb.DeleteConfigRequest{Tenant: u.tenant, Namespace: namespace, Name: prefix + key, Options: &pb.WriteOptions{}}
			if err := u.PrepareWrite(ctx, request.GetOptions()); err != nil {
				return err
			}
			_, err := pb.NewConfigServiceClient(u).DeleteConfig(ctx, request)
			return unlessMissing(err)
		},
		read: func(ctx context.Context, reader *user, node int, _ []string) (map[string]string, error) {
			found := map[string]string{}
			request := &pb.ListConfigsRequest{Tenant: u.tenant, Namespace: namespace, Prefix: prefix, Read: localRead}
			for {
				page, err := pb.NewConfigServiceClient(reader.nodes[node]).ListConfigs(ctx, request)
				for _, c := range page.GetConfigs() {
					found[strings.TrimPrefix(c.GetName(), prefix)] = string(c.GetValue())
				}
				if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
					return found, err
				}
			}
		},
	}
}

func keyStore(u *user, prefix string, readers []*user) store {
	return store{
		readers: readers,
		put: func(ctx context.Context, key, value string) error {
			_, err := u.PutKey(ctx, prefix+key, []byte(value))
			return err
		},
		remove: func(ctx context.Context, key string) error {
			_, err := u.DeleteKey(ctx, prefix+key)
			return err
		},
		read: func(ctx context.Context, reader *user, node int, _ []string) (map[string]string, error) {
			found := map[string]string{}
			keys := &pb.KeyRange{Key: []byte(prefix), Prefix: true}
			request := &pb.ListKeysRequest{Tenant: u.tenant, Namespace: u.namespace, Range: keys, Read: localRead}
			for {
				page, err := pb.NewKVServiceClient(reader.nodes[node]).ListKeys(ctx, request)
				for _, kv := range page.GetKvs() {
					found[strings.TrimPrefix(string(kv.GetKey()), prefix)] = string(kv.GetValue())
				}
				if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
					return found, err
				}
			}
		},
	}
}

func etcdStore(u *user) store {
	const prefix = "etcd/"
	return store{
		readers: []*user{u},
		put: func(ctx context.Context, key, value string) error {
			_, err := u.etcd.Txn(ctx).If(clientv3.Compare(clientv3.Version(prefix+key), ">", -1)).Then(clientv3.OpPut(prefix+key, value)).Commit()
			return err
		},
		remove: func(ctx context.Context, key string) error {
			_, err := u.etcd.Delete(ctx, prefix+key)
			return err
		},
		read: func(ctx context.Context, _ *user, node int, _ []string) (map[string]string, error) {
			u.etcdNodes[node].ActiveConnection().ResetConnectBackoff()
			got, err := u.etcdNodes[node].Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithSerializable())
			if err != nil {
				return nil, err
			}
			found := map[string]string{}
			for _, kv := range got.Kvs {
				found[strings.TrimPrefix(string(kv.Key), prefix)] = string(kv.Value)
			}
			return found, nil
		},
	}
}

func consulStore(u *user) store {
	const prefix = "consul/"
	change := func(ctx context.Context, method, key, value string) error {
		got, err := u.fetch(ctx, "http", method, "/v1/kv/"+prefix+key, value)
		return expect(strings.TrimSpace(string(got.body)), "true", got.is(err, http.StatusOK))
	}
	return store{
		readers: []*user{u},
		put:     func(ctx context.Context, key, value string) error { return change(ctx, http.MethodPut, key, value) },
		remove:  func(ctx context.Context, key string) error { return change(ctx, http.MethodDelete, key, "") },
		read: func(ctx context.Context, _ *user, node int, _ []string) (map[string]string, error) {
			got, err := u.fetchFrom(ctx, node, "http", http.MethodGet, "/v1/kv/"+prefix+"?recurse&stale", "")
			if err := got.is(err, http.StatusOK, http.StatusNotFound); err != nil || got.status == http.StatusNotFound {
				return nil, err
			}
			var entries []struct {
				Key   string
				Value []byte
			}
			err = json.Unmarshal(got.body, &entries)
			found := map[string]string{}
			for _, e := range entries {
				found[strings.TrimPrefix(e.Key, prefix)] = string(e.Value)
			}
			return found, err
		},
	}
}

// parallelReads is how many secrets a ledger reads at once. Each read waits until its audit entry is synced. One read at a time
// would prolong the round, in which the ledgers then write more keys, so that each round would take longer than the last.
const parallelReads = 16

// readEach reads keys with one request for each.
func readEach(keys []string, get func(key string) (string, error)) (map[string]string, error) {
	found := map[string]string{}
	var mu sync.Mutex
	var reads errgroup.Group
	reads.SetLimit(parallelReads)
	for _, key := range keys {
		reads.Go(func() error {
			value, err := get(key)
			mu.Lock()
			defer mu.Unlock()
			found[key] = value
			return err
		})
	}
	return found, reads.Wait()
}

// secretStore writes secrets that have copies in the named regions.
func secretStore(u *user, prefix string, readers []*user, copies ...string) store {
	return store{
		readers: readers,
		put: func(ctx context.Context, key, value string) error {
			_, err := pb.NewSecretServiceClient(u).PutSecret(ctx, &pb.PutSecretRequest{
				Tenant: u.tenant, Namespace: u.namespace, Name: prefix + key, Value: &pb.SecretValue{Fields: map[string]string{"value": value}},
				Settings: &pb.SecretSettings{Regions: copies, MaxVersions: 2}, Update: []string{"regions", "max_versions"},
			})
			return err
		},
		remove: func(ctx context.Context, key string) error {
			request := &pb.DeleteResourceRequest{Kind: "secret", Tenant: u.tenant, Namespace: u.namespace, Name: prefix + key, Destroy: true}
			_, err := pb.NewResourceServiceClient(u).DeleteResource(ctx, request)
			return unlessMissing(err)
		},
		read: func(ctx context.Context, reader *user, node int, keys []string) (map[string]string, error) {
			return readEach(keys, func(key string) (string, error) {
				request := &pb.RevealSecretRequest{Tenant: u.tenant, Namespace: u.namespace, Name: prefix + key, Read: localRead}
				got, err := pb.NewSecretServiceClient(reader.nodes[node]).RevealSecret(ctx, request)
				return got.GetValue().GetFields()["value"], unlessMissing(err)
			})
		},
	}
}

func vaultStore(u *user) store {
	prefix := u.region.Name + "/vault/"
	return store{
		readers: []*user{u},
		put: func(ctx context.Context, key, value string) error {
			got, err := u.fetch(ctx, "vault", http.MethodPost, "/v1/secret/data/"+prefix+key, fmt.Sprintf(`{"data": {"value": %q}}`, value))
			return got.is(err, http.StatusOK)
		},
		remove: func(ctx context.Context, key string) error {
			got, err := u.fetch(ctx, "vault", http.MethodDelete, "/v1/secret/metadata/"+prefix+key, "")
			return got.is(err, http.StatusNoContent)
		},
		read: func(ctx context.Context, _ *user, node int, keys []string) (map[string]string, error) {
			return readEach(keys, func(key string) (string, error) {
				got, err := u.fetchFrom(ctx, node, "vault", http.MethodGet, "/v1/secret/data/"+prefix+key, "")
				if err := got.is(err, http.StatusOK, http.StatusNotFound); err != nil {
					return "", err
				}
				var secret struct {
					Data struct{ Data struct{ Value string } }
				}
				err = json.Unmarshal(got.body, &secret)
				return secret.Data.Data.Value, err
			})
		},
	}
}

// instanceStore keeps values in the metadata of instances. They have no checks and no callers, so nothing connects to them.
func instanceStore(u *user, readers []*user) store {
	service := "ledger-" + u.region.Name
	return store{
		readers: readers,
		put: func(ctx context.Context, key, value string) error {
			_, err := pb.NewRegistryServiceClient(u).RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: &pb.Instance{
				Tenant: u.tenant, Service: service, Id: key, Address: "127.0.0.1", Port: u.region.world.idlePort, Metadata: map[string]string{"value": value},
			}})
			return err
		},
		remove: func(ctx context.Context, key string) error {
			_, err := pb.NewRegistryServiceClient(u).DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{Tenant: u.tenant, Service: service, Id: key, Drain: durationpb.New(0)})
			return unlessMissing(err)
		},
		read: func(ctx context.Context, reader *user, node int, _ []string) (map[string]string, error) {
			found := map[string]string{}
			request := &pb.ListInstancesRequest{Tenant: u.tenant, Service: service, Region: u.region.Name, Read: localRead}
			for {
				page, err := pb.NewRegistryServiceClient(reader.nodes[node]).ListInstances(ctx, request)
				for _, instance := range page.GetInstances() {
					found[instance.GetId()] = instance.GetMetadata()["value"]
				}
				if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
					return found, err
				}
			}
		},
	}
}

// webhookStore writes config entries, and reads them from the events that a webhook has delivered.
func (w *world) webhookStore(ctx context.Context, u *user) (store, error) {
	prefix := u.region.Name + "/hooked/"
	var mu sync.Mutex
	values, sequences := map[string]string{}, map[string]string{}
	address, err := w.serve(ctx, func(_ http.ResponseWriter, r *http.Request) {
		var event struct {
			Subject, Sequence string
			Data              struct{ Config struct{ Value []byte } }
		}
		if json.NewDecoder(r.Body).Decode(&event) != nil {
			panic(http.ErrAbortHandler) // the sender was killed, and the next leader must send the event again
		}
		mu.Lock()
		defer mu.Unlock()
		if key := strings.TrimPrefix(event.Subject, prefix); event.Sequence > sequences[key] { // events can be repeated
			values[key], sequences[key] = string(event.Data.Config.Value), event.Sequence
		}
	})
	if err != nil {
		return store{}, err
	}
	s := configStore(u, "default", prefix, []*user{u})
	s.read = func(context.Context, *user, int, []string) (map[string]string, error) {
		mu.Lock()
		defer mu.Unlock()
		return maps.Clone(values), nil
	}
	return s, apply(ctx, u.region.admin, fmt.Sprintf("{kind: webhook, tenant: %s, name: %s, url: 'http://%s/', kinds: [config], prefix: %s, secret: 'whsec_%s'}",
		u.tenant, u.region.Name, address, prefix, randomKey()))
}

// otherTenant returns the tenant that the user must not reach.
func (u *user) otherTenant() string {
	return tenantNames[(slices.Index(tenantNames, u.tenant)+1)%len(tenantNames)]
}
