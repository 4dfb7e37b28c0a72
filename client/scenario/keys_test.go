//go:build integration

package scenario

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// storedKey is the result of the command `key_get`.
type storedKey struct {
	Data     []byte `json:"data"`
	Revision uint64 `json:"revision"`
	Lease    int64  `json:"lease,string"`
}

// returns checks the result of a command.
func (d *driver) returns(want any, command object) error {
	var got any
	if err := d.call(command, &got); err != nil {
		return err
	}
	if encode(got) != encode(want) {
		return fmt.Errorf("%s returned %.200s, want %.200s", encode(command), encode(got), encode(want))
	}
	return nil
}

// fails checks that a command fails with an error of the given kind.
func (d *driver) fails(kind string, command object) error {
	err := d.call(command, nil)
	if got := (*failure)(nil); !errors.As(err, &got) || got.Kind != kind {
		return errors.Join(fmt.Errorf("%s did not fail with %s", encode(command), kind), err)
	}
	return nil
}

// with returns a command with more fields.
func with(command, more object) object {
	command = maps.Clone(command)
	maps.Copy(command, more)
	return command
}

// keys writes keys and values that are not text, with a lease and with a condition.
func (s *suite) keys(t *testing.T) {
	data := []byte("\x00\xff\xfe\n")
	s.clients.each(t, func(d *driver) error {
		// The base64 of this key contains + and /, which a query must escape.
		key := object{"key": []byte("app/keys/" + d.name + "\x00\xfb\xef\xbe\xfb\xef\xbe\xff\xff\xff\xff\xff")}
		get, put, remove := with(key, object{"op": "key_get"}), with(key, object{"op": "key_put", "data": data}), with(key, object{"op": "key_delete"})
		var lease string
		var revision uint64
		var got storedKey
		if err := errors.Join(
			d.fails("invalid", object{"op": "grant", "handle": "short", "ttl_ms": 999}),
			d.call(object{"op": "grant", "handle": "lease", "ttl_ms": longTTL}, &lease),
			d.call(with(put, object{"lease": lease}), &revision),
			d.call(get, &got),
		); err != nil {
			return err
		}
		if !bytes.Equal(got.Data, data) || got.Revision != revision || fmt.Sprint(got.Lease) != lease {
			return fmt.Errorf("got %+v, want %q at revision %d with lease %s", got, data, revision, lease)
		}
		return errors.Join(
			d.fails("conflict", with(put, object{"revision": revision + 1})),
			d.call(with(put, object{"revision": revision, "lease": lease}), nil),
			d.call(object{"op": "release", "handle": "lease"}, nil),
			d.fails("not-found", get),
			d.fails("not-found", with(put, object{"lease": lease})),
			d.call(with(put, object{"data": ""}), nil),
			d.returns(true, remove),
			d.returns(false, remove),
			d.fails("denied", with(put, object{"key": []byte("other")})),
		)
	})

	var keys [][]byte
	for n := range 600 { // two pages
		keys = append(keys, fmt.Appendf(nil, "app/paged/%03d\xff", n))
	}
	for chunk := range slices.Chunk(keys, 100) {
		txn := &pb.KeyTxn{}
		for _, key := range chunk {
			txn.Then = append(txn.Then, &pb.KeyOp{Op: &pb.KeyOp_Put{Put: &pb.KeyPut{Key: key}}})
		}
		must(t, s.write(t.Context(), func(ctx context.Context, options *pb.WriteOptions) error {
			_, err := pb.NewKVServiceClient(s.admin).TxnKeys(ctx, &pb.TxnKeysRequest{Tenant: tenant, Txn: txn, Options: options})
			return err
		}))
	}
	s.clients.each(t, func(d *driver) error { return d.returns(keys, object{"op": "key_list", "key": []byte("app/paged/")}) })
}
