package store

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/test/testutil/bubble"
)

func TestValues_AreKeptExactlyAndNeverProposedInClear(t *testing.T) {
	n := newNode(t, newRegion(t))
	for name, data := range map[string]string{
		"binary": "canary\x00\xff\xfe", "empty": "", "newline": "canary\n", "crlf": "\ufeffcanary\r\n",
		"largest": "canary" + strings.Repeat("\xff", secretspec.MaxFieldBytes-6),
	} {
		n.edit(name, adding(&pb.SecretValue{BinaryFields: map[string][]byte{"f": []byte(data)}}))
		value, err := n.read(name, 0)
		if got, ok := secretspec.Field(value, "f"); err != nil || !ok || string(got) != data {
			t.Errorf("%s: %.40q, %v, %v", name, got, ok, err)
		}
	}
	if n.region.entries.Count("canary") > 0 {
		t.Error("the log has a value in clear text")
	}
	err := n.try("largest", adding(text("canary"+strings.Repeat("x", secretspec.MaxFieldBytes))))
	if wantKind(t, err, fault.TooLarge); strings.Contains(err.Error(), "canary") || n.stored("largest").GetStatus().GetVersion() != 1 {
		t.Errorf("%.200v, %v", err, n.stored("largest"))
	}
}

func TestLargestValue_FitsWithTheLargestMetadata(t *testing.T) {
	n, name := newNode(t, newRegion(t)), strings.Repeat("n", 512)
	value := text(strings.Repeat("x", secretspec.MaxFieldBytes))
	for i := range secretspec.MaxFields - 1 {
		field := fmt.Sprintf("%032d", i)
		value.Fields[field], value.JsonFields = strings.Repeat("1", 96), append(value.JsonFields, field)
	}
	writer := record.Writer{Actor: strings.Repeat("a", 200), Message: strings.Repeat("m", 1024)}
	_, _, err := n.Update(t.Context(), Change{Ref: named(name), Write: registry.Write{Writer: writer}, Edit: func(d *Draft) error {
		d.Secret.MaxVersions, d.Secret.Labels = secretspec.MaxVersions, map[string]string{}
		d.Secret.Rotation = &pb.SecretRotation{Postgres: &pb.PostgresRotation{Ca: strings.Repeat("c", 64<<10)}}
		for i := range 64 {
			d.Secret.Labels[fmt.Sprintf("%0128d", i)] = strings.Repeat("v", 512)
		}
		for range secretspec.MaxVersions {
			if _, err := d.Add(text("small")); err != nil {
				return err
			}
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	m, _, err := n.Update(t.Context(), Change{Ref: named(name), Write: registry.Write{Writer: writer}, Edit: adding(value)})
	if err != nil {
		t.Fatal(err)
	}
	versions := m.GetStatus().GetVersions()
	if size := proto.Size(n.stored(name)); size > secretspec.MaxMetadataBytes || versions[0].GetMessage() != "" || versions[99].GetMessage() == "" {
		t.Errorf("%d bytes, with the messages %.5q and %.5q", size, versions[0].GetMessage(), versions[99].GetMessage())
	}
}

func TestDamagedOrMovedRecords_AreNotReturned(t *testing.T) {
	n := newNode(t, newRegion(t))
	for _, name := range []string{"a", "a", "b"} {
		n.edit(name, adding(text("canary")))
	}
	target := n.records("a")[1]
	overwrite := func(op record.TxnOp) error {
		op.Key = target.Key
		txn := &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{op}}
		n.region.Do(record.Op{Type: record.OpTxn, Tenant: op.Key.Tenant, Txn: txn})
		_, err := n.read("a", 2)
		return err
	}
	others := [][]byte{n.records("a")[0].Value, n.records("b")[0].Value, target.Value[:len(target.Value)-1], nil}
	for i := 2; i < len(target.Value); i++ { // the first two bytes are the key's version, which maskedKeys ignores
		flipped := bytes.Clone(target.Value)
		flipped[i] ^= 1
		others = append(others, flipped)
	}
	for _, value := range others {
		wantKind(t, overwrite(record.TxnOp{Type: record.TxnPut, Value: value}), fault.Corrupt)
	}
	if err := overwrite(record.TxnOp{Type: record.TxnPut, Value: target.Value}); err != nil {
		t.Errorf("the original record: %v", err)
	}
	wantKind(t, overwrite(record.TxnOp{Type: record.TxnDelete}), fault.Corrupt)
	if bytes.Equal(Binding("t1", "ns", "a"), Binding("t2", "ns", "a")) || bytes.Equal(Binding("t1", "ns", "a"), Binding("t1", "other", "a")) {
		t.Error("the binding ignores the tenant or the namespace")
	}
}

func TestRead_WithAnOutdatedViewNeverReturnsAnotherSecretsValue(t *testing.T) {
	n := newNode(t, newRegion(t))
	n.edit("db", adding(text("old")))
	before := n.region.View()
	n.edit("db", func(d *Draft) error { d.Secret = nil; return nil })
	n.edit("db", adding(text("new")))
	_, _, err := n.Read(t.Context(), before, named("db"), 1)
	wantKind(t, err, fault.Conflict)
}

func TestUpdate_ARepeatedRequestReturnsItsFirstResult(t *testing.T) {
	n := newNode(t, newRegion(t))
	request := func(name, id string, edit func(*Draft) error) (*pb.Secret, record.Result, error) {
		return n.Update(t.Context(), Change{Ref: named(name), Write: registry.Write{RequestID: id, Seen: 1 << 60}, Edit: edit})
	}
	create := func(d *Draft) error {
		if d.Exists {
			return fault.New(fault.Exists, "it exists")
		}
		return adding(text("first"))(d)
	}
	first, _, err := request("db", "one", create)
	if err != nil {
		t.Fatal(err)
	}
	n.edit("db", adding(text("second")))
	for _, edit := range []func(*Draft) error{create, adding(text("first")), func(*Draft) error { return nil }} {
		if again, res, err := request("db", "one", edit); err != nil || !res.Duplicate || !proto.Equal(again, first) {
			t.Errorf("got %v, %v, %v\nwant %v", again, res.Duplicate, err, first)
		}
	}
	_, _, err = request("db", "two", create)
	wantKind(t, err, fault.Exists)
	if m, res, err := request("db", "two", adding(text("third"))); err != nil || res.Duplicate || m.GetStatus().GetVersion() != 3 {
		t.Errorf("an ID whose request had failed: %v, %v", m, err)
	}
	_, _, err = request("other", "one", create)
	wantKind(t, err, fault.Invalid)
}

func TestUpdate_SeveralNodesLoseNoWrite(t *testing.T) {
	r := newRegion(t)
	newNode(t, r).edit("counter", adding(text("0")))
	var writers sync.WaitGroup
	for range 3 {
		n := newNode(t, r)
		for range 80 {
			writers.Go(func() {
				if err := n.try("counter", func(d *Draft) error {
					value, err := d.Current(t.Context())
					if err != nil {
						return err
					}
					count, _ := strconv.Atoi(value.GetFields()["password"])
					return adding(text(strconv.Itoa(count + 1)))(d)
				}); err != nil {
					t.Error(err)
				}
			})
		}
	}
	writers.Wait()
	if value, err := newNode(t, r).read("counter", 241); err != nil || value.GetFields()["password"] != "240" {
		t.Errorf("%v, %v", value, err)
	}
}

func TestUpdate_RetriesIfTheVersionThatItReadsIsGone(t *testing.T) {
	r := newRegion(t)
	n, other := newNode(t, r), newNode(t, r)
	replace := func(d *Draft) error {
		d.Secret.MaxVersions = 1
		return adding(text("other"))(d)
	}
	other.edit("s", replace)
	edits := 0
	n.edit("s", func(d *Draft) error {
		if edits++; edits <= 3 {
			other.edit("s", replace)
		}
		if _, err := d.Current(t.Context()); err != nil {
			return err
		}
		return adding(text("own"))(d)
	})
	if value, err := n.read("s", 5); err != nil || value.GetFields()["password"] != "own" {
		t.Errorf("%v, %v", value, err)
	}
}

// slowRegion delays proposals, as the network does.
type slowRegion struct {
	*memoryRegion
	delay time.Duration
}

func (r slowRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	time.Sleep(r.delay)
	return r.memoryRegion.Propose(ctx, op)
}

func TestUpdate_ABusyLeaderLetsAFollowerWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, keys := newRegion(t), &maskedKeys{}
		leader, follower := New(slowRegion{r, 4 * time.Millisecond}, r, keys), New(slowRegion{r, 6 * time.Millisecond}, r, keys)
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for range 4 {
			writers.Go(func() {
				for ctx.Err() == nil {
					_, _, _ = leader.Update(ctx, Change{Ref: named("hot"), Edit: adding(text("leader"))})
				}
			})
		}
		if _, _, err := follower.Update(ctx, Change{Ref: named("hot"), Edit: adding(text("follower"))}); err != nil {
			t.Error(err)
		}
		stop()
		writers.Wait()
	})
}

func TestUpdate_GivesUpAsBusy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, edits := newRegion(t), 0
		n, rival := newNode(t, r), newNode(t, r)
		err := n.try("hot", func(d *Draft) error {
			edits++
			rival.edit("hot", adding(text("rival")))
			return adding(text("late"))(d)
		})
		if wantKind(t, err, fault.Busy); edits != maxAttempts || n.stored("hot").GetStatus().GetVersion() != maxAttempts {
			t.Errorf("%d attempts, and version %d", edits, n.stored("hot").GetStatus().GetVersion())
		}
	})
}

func TestDeletion_WorksWhenNothingCanBeWritten(t *testing.T) {
	quota := func(l record.Limit) func(*node) {
		return func(n *node) {
			s := &record.SetQuota{Tenant: registry.DefaultTenant, Given: 1 << l}
			s.Quota[l] = 1
			n.region.Do(record.Op{Type: record.OpSetQuota, SetQuota: s})
		}
	}
	for name, block := range map[string]func(*node){
		"sealed": func(n *node) { n.keys.sealed.Store(true) },
		"quota":  quota(record.LimitBytes),
		"disk": func(n *node) {
			n.region.Do(record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{Kind: record.AlarmNoSpace, Replica: 1, Raised: true}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, newRegion(t))
			for range 10 {
				n.edit("db", adding(text("x")))
			}
			if block(n); n.try("db", adding(text(strings.Repeat("y", 100)))) == nil {
				t.Fatal("a write succeeded")
			}
			for _, change := range []func(*Draft, *pb.SecretVersion){(*Draft).Delete, (*Draft).Destroy} {
				n.edit("db", func(d *Draft) error {
					for _, v := range d.Secret.GetStatus().GetVersions() {
						change(d, v)
					}
					return nil
				})
			}
			if left := n.records("db"); len(left) != 0 {
				t.Errorf("%d values are left", len(left))
			}
			n.edit("db", func(d *Draft) error { d.Secret = nil; return nil })
		})
	}
	t.Run("a secret is one entry", func(t *testing.T) {
		n := newNode(t, newRegion(t))
		quota(record.LimitEntries)(n)
		for range 3 {
			n.edit("db", adding(text("x")))
		}
		wantKind(t, n.try("second", adding(text("x"))), fault.Exhausted)
	})
}

func TestAdd_KeepsWhatAPausedRotationMustRevoke(t *testing.T) {
	n := newNode(t, newRegion(t))
	n.edit("db", adding(text("installed")))
	n.edit("db", func(d *Draft) error {
		d.Secret.MaxVersions, d.Secret.Status.PausedRotation = 1, &pb.SecretRotation{Webhook: &pb.WebhookRotation{}}
		d.Secret.Status.Versions[0].RevokedBy = secretspec.MethodWebhook
		return nil
	})
	n.edit("db", adding(text("written")))
	if _, err := n.read("db", 1); err != nil {
		t.Error(err)
	}
}
