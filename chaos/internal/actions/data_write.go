package actions

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/test/testutil/operator"
)

// otherKeys is more than the writes of a few updates, which raise the revisions of all stores alike.
const otherKeys = 80

func (d *dataDriver) WriteOtherKeys(region string) error {
	var writes errgroup.Group
	for n := range otherKeys {
		writes.Go(func() error { return d.writeMarker(d.sites[region], fmt.Sprint("other/", n)) })
	}
	return writes.Wait()
}

// Write applies the placed documents in one transaction, and then each other change through one of its APIs.
func (d *dataDriver) Write(region string, changes []operator.Change) (created []operator.Change, err error) {
	s, documents := d.sites[region], &pb.ApplyResourcesRequest{Options: d.nextRequest()}
	for _, c := range changes {
		if c.Placed() && c.Value != "" {
			resource, err := resourceOf(c)
			if err != nil {
				return nil, err
			}
			documents.Documents = append(documents.Documents, &pb.Document{Value: &pb.Document_Resource{Resource: resource}})
			continue
		}
		options, item := d.nextRequest(), operator.Item{}
		err := d.retry(func(ctx context.Context) (err error) {
			item, err = s.write(ctx, c, options)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.Item, err)
		}
		if item.Kind != "" {
			created = append(created, operator.Change{Item: item, Value: c.Value})
		}
	}
	if len(documents.GetDocuments()) == 0 {
		return created, nil
	}
	return created, d.retry(func(ctx context.Context) error {
		_, err := pb.NewResourceServiceClient(s.native).ApplyResources(ctx, documents)
		return err
	})
}

func (d *dataDriver) nextRequest() *pb.WriteOptions {
	d.writes++
	return &pb.WriteOptions{RequestId: fmt.Sprint("write-", d.writes)}
}

func resourceOf(c operator.Change) (*pb.Resource, error) {
	parsed, err := document.Parse(c.Item.String(), []byte(c.Document(c.Value)))
	if err != nil {
		return nil, err
	}
	prepared, err := parsed[0].Prepare(document.Scope{Tenant: "default", Namespace: "default"})
	if err != nil {
		return nil, err
	}
	return registry.ResourceOf(prepared.Kind, prepared.Message), nil
}

// write applies one change, and returns the version of a secret or the ciphertext that it has created.
func (s *site) write(ctx context.Context, c operator.Change, options *pb.WriteOptions) (created operator.Item, err error) {
	number, _ := strconv.Atoi(c.Value) // a deletion has none
	resources := pb.NewResourceServiceClient(s.native)
	switch c.Kind {
	case operator.KindKey:
		err = s.writeKey(ctx, c, number, options)
	case operator.KindSecret:
		return s.writeSecret(ctx, c, number, options)
	case operator.KindTransitKey:
		return s.rotateAndEncrypt(ctx, c)
	case operator.KindVaultPolicy:
		body := fmt.Sprintf(`{"policy": "path \"secret/%s\" { capabilities = [\"read\"] }"}`, c.Value)
		_, err = s.request(ctx, "vault", http.MethodPut, "/v1/sys/policies/acl/"+c.Name, body)
	case operator.KindInstance:
		instance := &pb.Instance{Service: c.Name, Id: "one", Address: "127.0.0.1", Port: uint32(number)}
		_, err = pb.NewRegistryServiceClient(s.native).RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: instance, Options: options})
	case operator.KindRole, operator.KindFrontend:
		request := &pb.PutResourceRequest{Options: options}
		if request.Resource, err = resourceOf(c); err == nil {
			_, err = resources.PutResource(ctx, request)
		}
	default:
		_, err = resources.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: c.Kind, Name: c.Name, Options: options})
		if err != nil && fault.Is(status.FromGRPC(err), fault.NotFound) {
			err = nil
		}
	}
	return created, err
}

func (s *site) writeKey(ctx context.Context, c operator.Change, number int, options *pb.WriteOptions) (err error) {
	key, value := []byte(c.Name), []byte(c.Value)
	switch {
	case c.Value == "":
		_, err = etcdserverpb.NewKVClient(s.etcd).DeleteRange(ctx, &etcdserverpb.DeleteRangeRequest{Key: key})
	case number%3 == 0:
		_, err = etcdserverpb.NewKVClient(s.etcd).Put(ctx, &etcdserverpb.PutRequest{Key: key, Value: value})
	case number%3 == 1:
		_, err = s.request(ctx, "http", http.MethodPut, "/v1/kv/"+c.Name, c.Value)
	default:
		_, err = pb.NewKVServiceClient(s.native).PutKey(ctx, &pb.PutKeyRequest{Put: &pb.KeyPut{Key: key, Value: value}, Options: options})
	}
	return err
}

// writeSecret uses the native API for the first version, which also raises the number of versions that are kept.
func (s *site) writeSecret(ctx context.Context, c operator.Change, number int, options *pb.WriteOptions) (operator.Item, error) {
	created := operator.Item{Kind: operator.KindSecretVersion, Name: c.Name + "?version="}
	if number%4 < 2 {
		put, err := pb.NewSecretServiceClient(s.native).PutSecret(ctx, &pb.PutSecretRequest{
			Name: c.Name, Value: &pb.SecretValue{Fields: map[string]string{"value": c.Value}},
			Settings: &pb.SecretSettings{MaxVersions: 100}, Update: []string{"max_versions"}, Options: options,
		})
		created.Name += fmt.Sprint(put.GetSecret().GetStatus().GetVersion())
		return created, err
	}
	body, err := s.request(ctx, "vault", http.MethodPost, "/v1/secret/data/"+c.Name, fmt.Sprintf(`{"data": {"value": %q}}`, c.Value))
	if err != nil {
		return created, err
	}
	version, err := field(body, "data.version")
	created.Name += version
	return created, err
}

func (s *site) rotateAndEncrypt(ctx context.Context, c operator.Change) (created operator.Item, err error) {
	for _, path := range []string{c.Name, c.Name + "/rotate"} { // the first request leaves an existing key as it is
		if _, err := s.request(ctx, "vault", http.MethodPost, "/v1/transit/keys/"+path, "{}"); err != nil {
			return created, err
		}
	}
	plaintext := base64.StdEncoding.EncodeToString([]byte(c.Value))
	body, err := s.request(ctx, "vault", http.MethodPost, "/v1/transit/encrypt/"+c.Name, fmt.Sprintf(`{"plaintext": %q}`, plaintext))
	if err != nil {
		return created, err
	}
	ciphertext, err := field(body, "data.ciphertext")
	return operator.Item{Kind: operator.KindCiphertext, Name: ciphertext}, err
}
