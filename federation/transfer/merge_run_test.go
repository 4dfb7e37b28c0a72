package transfer

import (
	"encoding/binary"
	"fmt"
	"maps"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
	"supercluster/test/testutil/testring"
)

func trusted() Sender {
	return Sender{ID: [16]byte{1}, Actor: "ops@eu", Ceiling: access.Ceiling([]string{access.Wildcard}, []string{access.Wildcard})}
}

// mergeInto makes one pass as a run. before, if set, is called before each call.
func (s *site) mergeInto(to *site, run uint64, write bool, before func(Merge)) (Result, error) {
	offer, err := s.open().Offer()
	s.must(err)
	return offer.Send(s.t.Context(), write, func(call Merge, _ int) (Merged, error) {
		call.Run = run
		if before != nil {
			before(call)
		}
		return to.open().Accept(s.t.Context(), call, trusted())
	})
}

func (s *site) withdraw(run uint64, from Sender) {
	for call, more := (Merge{}), true; more; {
		call.Run = run
		answer, err := s.open().Withdraw(s.t.Context(), call, from)
		s.must(err)
		call, more = Confirm(answer), answer.More
	}
}

func (s *site) set(name, value string) {
	put := record.TxnOp{Type: record.TxnPut, Key: s.open().keyOf(ID{record.KindSetting, name}), Value: []byte(value)}
	s.Do(record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem, Then: []record.TxnOp{put}}})
}

func (s *site) value(id ID) string {
	rec, err := s.open().get(id)
	s.must(err)
	if rec == nil {
		return ""
	}
	return string(rec.Value)
}

func transitTable(id string) string {
	return `[{"id":"secret","path":"secret/","type":"kv","version":2},{"id":"` + id + `","path":"transit/","type":"transit"}]`
}

func TestMerge_PredictsAndObeysTheQuota(t *testing.T) {
	from, to := newSite(t), newSite(t)
	for i := range 2 * batchRecords {
		from.put(ID{record.KindKV, fmt.Sprint("key", i)}, strings.Repeat("v", i))
	}
	from.put(ID{record.KindSecretValue, "/engine/a/k\x001"}, "material")
	from.put(tableID, transitTable("a"))
	check, err := from.mergeInto(to, 1, false, nil)
	from.must(err)
	limit := func(bytes uint64) {
		quota := &record.SetQuota{Tenant: "default"}
		quota.Set(record.LimitBytes, bytes)
		to.Do(record.Op{Type: record.OpSetQuota, SetQuota: quota})
	}
	limit(check.Room.Adds[record.LimitBytes] - 1)
	_, err = from.mergeInto(to, 1, true, nil)
	testring.WantError(t, err, fault.Exhausted, "max-bytes")
	limit(check.Room.Adds[record.LimitBytes])
	_, err = from.mergeInto(to, 1, true, nil)
	from.must(err)
	if used, err := state.Measure(to.open().rows, 1); err != nil || used != check.Room.Adds {
		t.Errorf("the usage is %v, but the check has predicted %v: %v", used, check.Room.Adds, err)
	}
}

func TestMerge_StopsWhenAMountAppears(t *testing.T) {
	from, to := newSite(t), newSite(t)
	from.put(ID{record.KindSecretValue, "/engine/a/k\x001"}, "material")
	from.put(tableID, transitTable("a"))
	from.put(ID{record.KindVaultEngine, "mount/a/key/cards"}, `{"id":"k"}`)
	_, err := from.mergeInto(to, 1, true, func(call Merge) {
		if len(call.Items) > 0 && call.Items[0].id() == tableID {
			to.put(tableID, transitTable("b"))
		}
	})
	testring.WantError(t, err, fault.Conflict, "enabled or disabled meanwhile")
}

func TestMerge_KeepsLoginMethodsOffLoopback(t *testing.T) {
	from, to := newSite(t), newSite(t)
	methods := map[string][2]string{
		methodPrefix + "jwt":           {`{"uuid":"1","accessor":"a","jwt":{"TENANT_BOUND":false}}`, `"jwt":{"tenant_bound":true}`},
		methodPrefix + "k8s":           {`{"uuid":"2","accessor":"b","kubernetes":{}}`, `"kubernetes":{"tenant_bound":true}`},
		consulRealm + "auth-method/ci": {`{"TenantBound":false}`, `{"TenantBound":true}`},
	}
	for name, texts := range methods {
		from.set(name, texts[0])
	}
	for range 2 {
		if result, err := from.mergeInto(to, 1, true, nil); err != nil || result.Conflicts() != "" {
			t.Fatal(err, result.Conflicts())
		}
	}
	for name, texts := range methods {
		if got := to.value(ID{record.KindSetting, name}); !strings.Contains(got, texts[1]) {
			t.Errorf("%s is %s", name, got)
		}
	}
}

func TestMerge_RepeatedPassRestoresNothingRevoked(t *testing.T) {
	from, to := newSite(t), newSite(t)
	policy := func(n int) ID { return ID{record.KindSetting, fmt.Sprint(vaultRealm, "policy/", n)} }
	for n := range batchRecords + 1 {
		from.set(policy(n).Name, "{}")
	}
	offer, err := from.open().Offer()
	from.must(err)
	_, err = offer.Send(t.Context(), true, func(call Merge, done int) (Merged, error) {
		call.Run = 1
		if done > 0 {
			return Merged{}, fault.New(fault.Unavailable, "the link is down")
		}
		return to.open().Accept(t.Context(), call, trusted())
	})
	testring.WantError(t, err, fault.Unavailable, "down")
	revoked := record.TxnOp{Type: record.TxnDelete, Key: to.open().keyOf(policy(batchRecords - 1))}
	to.Do(record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem, Then: []record.TxnOp{revoked}}})
	_, err = from.mergeInto(to, 1, true, nil)
	from.must(err)
	for n := range batchRecords + 1 {
		if exists := to.value(policy(n)) != ""; exists != (n != batchRecords-1) {
			t.Errorf("policy %d exists: %v", n, exists)
		}
	}
}

func TestWithdraw_DeletesOnlyTheCopiesOfItsRun(t *testing.T) {
	from, to := newSite(t), newSite(t)
	key := func(name string) ID { return ID{record.KindKV, name} }
	for i := range 2 * batchRecords {
		from.put(key(fmt.Sprint(i)), "copy")
	}
	from.put(tableID, transitTable("a"))
	to.put(key("0"), "copy")
	_, err := from.mergeInto(to, 1, true, nil)
	from.must(err)
	to.put(key("1"), "changed")
	to.Delete(record.KindKV, "2")
	to.put(key("2"), "created again")

	to.withdraw(2, trusted())
	to.withdraw(1, Sender{ID: [16]byte{2}})
	if n := len(to.Records(record.KindKV)); n != 2*batchRecords {
		t.Fatalf("another run or region has left %d keys", n)
	}
	to.withdraw(1, trusted())
	got, _ := to.contents()
	if want := map[ID]string{key("0"): "copy", key("1"): "changed", key("2"): "created again"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if left := to.Records(record.KindVaultEngine); len(left) > 0 {
		t.Errorf("the mount has left %v", left)
	}
}

func TestWithdraw_KeepsEtcdAuthenticationForTheKeysThatStay(t *testing.T) {
	for _, written := range []bool{false, true} {
		from, to, other := newSite(t), newSite(t), ID{record.KindSetting, etcdSettings + "user/app"}
		from.set(etcdRootUser.Name, "{}")
		from.set(other.Name, "{}")
		from.set(etcdStateID.Name, string(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, 3), 3)))
		from.put(ID{record.KindKV, "k"}, "v")
		_, err := from.mergeInto(to, 1, true, nil)
		from.must(err)
		if written {
			to.put(ID{record.KindKV, "k"}, "protected")
		}
		to.withdraw(1, trusted())
		o, err := to.open().outline(false)
		if err != nil || (o.EtcdEnabledAt != 0) != written || (to.value(etcdRootUser) != "") != written || to.value(other) != "" {
			t.Errorf("with a key that stays: %v; root is %q in %+v: %v", written, to.value(etcdRootUser), o, err)
		}
	}
}

func TestWithdraw_KeepsTransitKeysButNotWhatTheSenderHasDeleted(t *testing.T) {
	from, to := newSite(t), newSite(t)
	from.put(tableID, transitTable("a"))
	to.put(tableID, transitTable("b"))
	from.put(ID{record.KindSecretValue, "/engine/a/c\x001"}, "material")
	from.put(ID{record.KindVaultEngine, "mount/a/key/cards"}, `{"id":"c"}`)
	for _, name := range []string{"changed", "deleted", "replaced"} {
		from.put(ID{record.KindKV, name}, "copy")
	}
	_, err := from.mergeInto(to, 1, true, nil)
	from.must(err)
	from.Delete(record.KindKV, "deleted")
	from.Delete(record.KindKV, "replaced")
	from.put(ID{record.KindKV, "replaced"}, "other")
	from.put(ID{record.KindKV, "changed"}, "other")
	to.withdraw(1, trusted())
	want := map[ID]string{{record.KindSecretValue, "/engine/b/c\x001"}: "material"}
	if got, _ := to.contents(); !maps.Equal(got, want) || len(to.Records(record.KindVaultEngine)) != 2 {
		t.Errorf("got %v and %v, want %v", got, to.Records(record.KindVaultEngine), want)
	}
}

func TestWithdraw_KeepsTheSettingsThatOthersNeed(t *testing.T) {
	from, to := newSite(t), newSite(t)
	needed := map[string]string{
		consulRealm + "auth-method/ci": `{}`, consulRealm + "role/r": `{"Policies":[{"ID":"p"}]}`, consulRealm + "role-name/app-web": `"r"`,
		consulRealm + "policy/p": `{}`, consulRealm + "policy-name/web": `"p"`, consulSettingsID.Name: `{}`, etcdSettings + "role/read": `{}`,
	}
	others := map[string]string{
		consulRealm + "policy/q": `{}`, consulRealm + "policy-name/db": `"q"`, etcdSettings + "role/write": `{}`,
		etcdSettings + "user/app": `{"roles":["write"]}`,
	}
	maps.Copy(others, needed)
	for name, value := range others {
		from.set(name, value)
	}
	_, err := from.mergeInto(to, 1, true, nil)
	from.must(err)
	to.set(consulRealm+"binding-rule/b", `{"AuthMethod":"CI","BindType":"role","BindName":"app-${value.name}"}`)
	to.set(etcdSettings+"user/own", `{"roles":["read"]}`)
	to.withdraw(1, trusted())
	for name := range others {
		if stays := to.value(ID{record.KindSetting, name}) != ""; stays != (needed[name] != "") {
			t.Errorf("%s stays: %v", name, stays)
		}
	}
}

func TestWithdraw_KeepsTheConnectionOfARole(t *testing.T) {
	from, to := newSite(t), newSite(t)
	engine := func(name string) ID { return ID{record.KindVaultEngine, "mount/db/" + name} }
	from.put(tableID, `[{"id":"db","path":"db/","type":"database","folder":"db/"},{"id":"secret","path":"secret/","type":"kv","version":2}]`)
	to.put(tableID, strings.Replace(from.value(tableID), `"id":"db"`, `"id":"own"`, 1))
	from.put(engine("connection/used"), `{}`)
	from.put(engine("connection/unused"), `{}`)
	from.put(engine("role/copy"), `{"connection":"unused"}`)
	if result, err := from.mergeInto(to, 1, true, nil); err != nil || result.Conflicts() != "" {
		t.Fatal(err, result.Conflicts())
	}
	engine = func(name string) ID { return ID{record.KindVaultEngine, "mount/own/" + name} }
	to.put(engine("role/own"), `{"connection":"used"}`)
	to.withdraw(1, trusted())
	if to.value(engine("connection/used")) == "" || to.value(engine("connection/unused")) != "" {
		t.Errorf("left: %v", to.Records(record.KindVaultEngine))
	}
}

func TestMerge_NamesLeftCopiesWhoseOriginalsWereDeleted(t *testing.T) {
	from, to := newSite(t), newSite(t)
	from.put(tableID, transitTable("a"))
	to.put(tableID, transitTable("b"))
	from.put(ID{record.KindSecretValue, "/engine/a/c\x001"}, "material")
	for _, name := range []string{"cards", "mail"} {
		from.put(ID{record.KindVaultEngine, "mount/a/key/" + name}, `{"id":"c"}`)
	}
	const keys = 200 // their names fill several answers
	key := func(n int) ID { return ID{record.KindKV, fmt.Sprintf("%04d%0900d", n, 0)} }
	for n := range keys {
		from.put(key(n), "copy")
	}
	_, err := from.mergeInto(to, 1, true, nil)
	from.must(err)
	for n := range keys {
		to.put(key(n), "changed")
	}
	to.withdraw(1, trusted())
	deleted := func() string {
		result, err := from.mergeInto(to, 2, false, nil)
		from.must(err)
		return result.Deleted()
	}
	if got := deleted(); got != "" {
		t.Fatalf("all originals exist, but the check names %s", got)
	}
	from.Delete(record.KindVaultEngine, "mount/a/key/cards")
	from.Delete(record.KindKV, key(keys-1).Name)
	if got := deleted(); !strings.Contains(got, "transit/keys/cards") || !strings.Contains(got, `key "0199`) || strings.Count(got, ", ") != 1 {
		t.Fatalf("the check names %s", got)
	}
	to.Delete(record.KindVaultEngine, "mount/b/key/cards")
	to.Delete(record.KindKV, key(keys-1).Name)
	if got := deleted(); got != "" {
		t.Errorf("the copies are gone, but the check names %s", got)
	}
}

// Each change of `survive` begins with a copy, which must also delete what the other members have merged in an abandoned one.
func TestCopy_LeavesNothingOfAnAbandonedChange(t *testing.T) {
	first, second, group := newSite(t), newSite(t), newSite(t)
	ids := func(name string) []ID {
		return []ID{
			{record.KindKV, name}, {record.KindVaultEngine, "mount/a/key/" + name}, {record.KindSecretValue, "/engine/a/" + name + "\x001"},
		}
	}
	policy := func(name string) ID { return ID{record.KindSetting, vaultRealm + "policy/" + name} }
	sources := map[string]*site{"first": first, "second": second}
	for name, s := range sources {
		s.set(policy(name).Name, "{}")
		for _, id := range ids(name) {
			s.put(id, `{"id":"`+name+`"}`)
		}
	}
	change := func(exists bool) {
		group.must((&Copy{From: first.open(), To: group.open(), Kinds: All}).Run(t.Context()))
		offer, err := second.open().OfferAsMember()
		group.must(err)
		_, err = offer.Send(t.Context(), true, func(call Merge, _ int) (Merged, error) {
			return group.open().Accept(t.Context(), call, Sender{Member: true})
		})
		group.must(err)
		for name := range sources {
			for _, id := range append(ids(name), policy(name)) {
				if (group.value(id) != "") != exists {
					t.Errorf("%s exists: %v", describe(id), !exists)
				}
			}
		}
	}
	change(true)
	for name, s := range sources {
		deletion := record.TxnOp{Type: record.TxnDelete, Key: s.open().keyOf(policy(name))}
		s.Do(record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem, Then: []record.TxnOp{deletion}}})
		for _, id := range ids(name) {
			s.Delete(id.Kind, id.Name)
		}
	}
	change(false)
}
