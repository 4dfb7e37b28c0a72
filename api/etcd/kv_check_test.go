package etcd

import (
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestCheckTxn_BoundsNestedItems(t *testing.T) {
	compare := []*etcdserverpb.Compare{{Key: []byte("a")}}
	read := []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &etcdserverpb.RangeRequest{Key: []byte("a")}}}}
	for _, c := range []struct {
		outer, reads int
		fits         bool
	}{{0, 63, true}, {1, 63, false}, {0, 64, false}} {
		inner := &etcdserverpb.TxnRequest{Compare: slices.Repeat(compare, 64), Failure: slices.Repeat(read, c.reads)}
		nested := []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestTxn{RequestTxn: inner}}}
		err := checkTxn(&etcdserverpb.TxnRequest{Compare: slices.Repeat(compare, c.outer), Success: slices.Repeat(nested, 64)})
		if (err == nil) != c.fits || err != nil && !strings.Contains(ToGRPC(err).Error(), "the limit is 4096") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
