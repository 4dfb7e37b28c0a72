package rbac

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

const shop, bank = 2, 3

var (
	now      = time.Unix(1_800_000_000, 0)
	operator = access.Principal{Name: "operator", Role: access.RoleOperator}
)

// store applies transactions to a policy as the region does.
type store struct {
	*Policy
	t         *testing.T
	random    *rand.Rand
	revision  uint64
	revisions map[record.Key]uint64
}

func newStore(t *testing.T) *store {
	s := &store{Policy: Empty("dc1"), t: t, random: rand.New(rand.NewPCG(1, 1)), revisions: map[record.Key]uint64{}}
	s.PutTenant(shop, "shop")
	s.PutTenant(bank, "bank")
	return s
}

func (s *store) commit(txn *record.Txn) bool {
	if slices.ContainsFunc(txn.Compare, func(c record.Compare) bool { return s.revisions[c.Key] != c.Number }) {
		return false
	}
	s.revision++
	s.Policy = s.Fork()
	for _, op := range txn.Then {
		if s.revisions[op.Key] = s.revision; op.Type == record.TxnDelete {
			delete(s.revisions, op.Key)
		}
		switch {
		case !Holds(op.Key):
		case op.Type == record.TxnPut:
			s.Put(&record.Record{Key: op.Key, Value: op.Value, ModifyRevision: s.revision})
		default:
			s.Remove(op.Key)
		}
	}
	return true
}

// write reviews and commits a transaction. want is a part of the expected error.
func (s *store) write(as access.Principal, txn *record.Txn, want string) {
	s.t.Helper()
	err := s.Review(&as, txn, now)
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		s.t.Fatalf("got %v, want %q", err, want)
	}
	if err == nil && !s.commit(txn) {
		s.t.Fatal("a comparison failed")
	}
}

func parse[M proto.Message](m M, text string) M {
	if err := protojson.Unmarshal([]byte(strings.ReplaceAll(text, "'", `"`)), m); err != nil {
		panic(err)
	}
	return m
}

func putTxn(key record.Key, m proto.Message) *record.Txn {
	value, _ := proto.Marshal(m)
	return &record.Txn{Then: []record.TxnOp{{Type: record.TxnPut, Key: key, Value: value}}}
}

func putRole(tenant uint32, name, rule string) *record.Txn {
	return putTxn(Key(record.KindRole, tenant, name), parse(&pb.Role{}, "{'rules': ["+rule+"]}"))
}

func bind(tenant uint32, token, role string, namespaces ...string) *record.Txn {
	b := &pb.Binding{Roles: []string{role}, Namespaces: namespaces, Subjects: TokenIdentity("", token).GetSubjects()}
	return putTxn(Key(record.KindBinding, tenant, token), b)
}

func unbind(tenant uint32, token string) *record.Txn {
	return &record.Txn{Then: []record.TxnOp{{Type: record.TxnDelete, Key: Key(record.KindBinding, tenant, token)}}}
}

func (s *store) create(stored *pb.StoredToken) (string, *record.Txn) {
	s.t.Helper()
	secret, txn := randomToken(s.random), NewTxn()
	stored.Created = timestamppb.New(now)
	if err := s.AddToken(txn, secret, stored); err != nil {
		s.t.Fatal(err)
	}
	return secret, txn
}

func (s *store) caller(tenant uint32, name, role string, namespaces ...string) access.Principal {
	s.t.Helper()
	secret, txn := s.create(&pb.StoredToken{TenantId: tenant, Name: name})
	s.write(operator, txn, "")
	s.write(operator, bind(tenant, name, role, namespaces...), "")
	p, _ := s.Principal(s.Lookup(secret))
	return p
}

func TestReview_Escalation(t *testing.T) {
	s := newStore(t)
	s.write(operator, putRole(shop, "web", "{'verbs': ['put'], 'kinds': ['config'], 'names': ['web/*']}"), "")
	web, prod, admin := s.caller(shop, "web", "web"), s.caller(shop, "prod", "admin", "prod"), s.caller(shop, "admin", "admin")

	s.write(web, putRole(shop, "less", "{'verbs': ['put'], 'kinds': ['config'], 'names': ['web/a', 'web/b/*']}"), "")
	s.write(web, putRole(shop, "web", "{'verbs': ['put'], 'kinds': ['config'], 'names': ['web*']}"), `put config "web*"`)
	s.write(web, putRole(shop, "web", "{'verbs': ['*'], 'kinds': ['config'], 'names': ['web/*']}"), "get config")
	s.write(web, bind(shop, "x", "less"), "")
	s.write(web, bind(shop, "web", "editor"), `cannot grant role "editor"`)
	s.write(prod, bind(shop, "x", "editor", "prod"), "")
	s.write(prod, bind(shop, "x", "editor", "test", "prod"), `namespace "test"`)
	s.write(prod, bind(shop, "x", "editor"), `in the whole tenant "shop"`)
	s.write(admin, bind(shop, "x", "admin"), "")
	s.write(admin, bind(bank, "x", "reader"), `tenant "bank"`)
	s.write(admin, bind(RegionID, "x", "reader"), "in the whole region")

	// A binding already makes the name x an administrator.
	_, txn := s.create(&pb.StoredToken{TenantId: shop, Name: "x"})
	s.write(web, txn, `cannot grant role "admin"`)
	s.write(admin, txn, "")

	// A role that widens between the review and the commit fails the binding.
	txn = bind(shop, "y", "less")
	if err := s.Review(&web, txn, now); err != nil {
		t.Fatal(err)
	}
	s.write(admin, putRole(shop, "less", "{'verbs': ['*'], 'kinds': ['*']}"), "")
	if s.commit(txn) {
		t.Error("the binding was committed for a role that changed")
	}
}

func TestReview_LastAdministrator(t *testing.T) {
	for tenant, scope := range map[uint32]string{RegionID: "the region", shop: `tenant "shop"`} {
		s, last := newStore(t), "last administrator of "+scope
		a := s.caller(tenant, "a", "admin")
		revoke := NewTxn()
		token, _ := s.TokenNamed(tenant, "a")
		RemoveToken(revoke, token)

		// Neither a token that does not exist nor one that is about to expire is an administrator.
		s.write(a, bind(tenant, "missing", "admin"), "")
		s.write(a, bind(tenant, "expired", "admin"), "")
		_, txn := s.create(&pb.StoredToken{TenantId: tenant, Name: "expired", Expires: timestamppb.New(now.Add(time.Minute))})
		s.write(a, txn, "")
		s.write(a, unbind(tenant, "a"), last)
		s.write(a, bind(tenant, "a", "reader"), last)
		s.write(a, revoke, last)

		// Two administrators remove themselves concurrently.
		b := s.caller(tenant, "b", "admin")
		first, second := unbind(tenant, "a"), unbind(tenant, "b")
		if s.Review(&a, first, now) != nil || s.Review(&b, second, now) != nil || !s.commit(first) || s.commit(second) {
			t.Fatalf("%s: exactly the first removal must succeed", scope)
		}
		s.write(operator, unbind(tenant, "b"), "")
	}
}

func TestReview_LastAdministratorThroughARole(t *testing.T) {
	s := newStore(t)
	s.write(operator, putRole(shop, "all", "{'verbs': ['*'], 'kinds': ['*']}"), "")
	narrow := "{'verbs': ['get'], 'kinds': ['*']}"
	s.write(s.caller(shop, "a", "all"), putRole(shop, "all", narrow), "last administrator")
	s.write(s.caller(RegionID, "root", "admin"), putRole(shop, "all", narrow), "")
}

func TestTokens_BelongToOneTenant(t *testing.T) {
	s := newStore(t)
	s.caller(shop, "ci", "admin")
	s.caller(RegionID, "ci", "admin")
	secret, txn := s.create(&pb.StoredToken{TenantId: bank, Name: "ci"})
	s.write(operator, txn, "")
	if p, _ := s.Principal(s.Lookup(secret)); p.Name != "bank/token:ci" || len(p.Rights.Sources()) != 0 {
		t.Errorf("%s has roles from tokens with the same name: %v", p.Name, p.Rights.Sources())
	}
	if forged := secret[:secretStart] + randomToken(s.random)[secretStart:]; s.Lookup(forged) != nil {
		t.Error("the accessor alone is accepted")
	}

	old, _ := s.TokenNamed(shop, "ci")
	s.Policy = s.Fork()
	s.RemoveTenant("shop")
	s.PutTenant(9, "shop")
	if _, valid := s.Principal(old); valid || len(s.Sources(TokenIdentity("shop", "ci"))) != 0 {
		t.Error("a new tenant inherits from a deleted tenant with the same name")
	}
	if got, want := s.Orphans(), []record.Key{Key(record.KindBinding, shop, "ci")}; !slices.Equal(got, want) {
		t.Errorf("orphans: got %v, want %v", got, want)
	}
}

func TestAddToken_Names(t *testing.T) {
	s := newStore(t)
	spec := func(request string) *pb.StoredToken {
		return &pb.StoredToken{TenantId: shop, Name: "ci", RequestId: request}
	}
	lost, first := s.create(spec("1"))
	_, concurrent := s.create(spec("2"))
	if !s.commit(first) || s.commit(concurrent) {
		t.Fatal("exactly the first of two tokens with one name must be created")
	}
	if err := s.AddToken(NewTxn(), lost, spec("2")); !fault.Is(err, fault.Exists) {
		t.Errorf("got %v, want an error of kind exists", err)
	}
	secret, retry := s.create(spec("1"))
	s.write(operator, retry, "")
	if named, _ := s.TokenNamed(shop, "ci"); s.Lookup(lost) != nil || s.Lookup(secret) != named || named == nil {
		t.Error("a retry must replace the token whose response was lost")
	}
}

func TestAddToken_ReplacesTheOldestLogin(t *testing.T) {
	s := newStore(t)
	var secrets []string
	for range MaxLoginsPerIdentity + 1 {
		secret, txn := s.create(&pb.StoredToken{Login: &pb.Identity{Name: "oidc:corporate/u"}})
		s.write(access.Principal{}, txn, "")
		secrets = append(secrets, secret)
	}
	if n := count(s.Logins("oidc:corporate/u")); n != MaxLoginsPerIdentity || s.Lookup(secrets[0]) != nil || s.Lookup(secrets[1]) == nil {
		t.Errorf("%d logins, or the wrong one was replaced", n)
	}
}

func TestSources_SubjectsDoNotOverlap(t *testing.T) {
	subjects := []string{
		"{'oidc': {'issuer': 'a', 'group': 'dev'}}", "{'oidc': {'issuer': 'a', 'user': 'dev'}}", "{'oidc': {'issuer': 'b', 'group': 'dev'}}",
		"{'oidc': {'issuer': 'a', 'group': 'dev0:'}}", "{'kubernetes': {'cluster': 'a', 'account': 'dev'}}", "{'region': {'name': 'a', 'group': 'dev'}}",
		"{'region': {'name': 'a', 'caller': 'dev'}}", "{'token': 'dev'}",
	}
	s := newStore(t)
	for i, text := range subjects {
		s.commit(putTxn(Key(record.KindBinding, shop, string(rune('a'+i))), parse(&pb.Binding{}, "{'roles': ['reader'], 'subjects': ["+text+"]}")))
	}
	for i, text := range subjects {
		got := s.Sources(&pb.Identity{Tenant: "shop", Subjects: []*pb.Subject{parse(&pb.Subject{}, text)}})
		if len(got) != 1 || got[0].Binding != string(rune('a'+i)) {
			t.Errorf("%s matches %+v", text, got)
		}
	}
}

func TestCheckRole(t *testing.T) {
	bad := map[string]string{
		"{'verbs': ['read'], 'kinds': ['config']}":                     `verbs[0]: "read" is not a valid verb`,
		"{'verbs': ['get'], 'kinds': ['config', 'secrets']}":           `kinds[1]: "secrets" is not a valid kind`,
		"{'verbs': ['get'], 'kinds': ['config'], 'names': ['a/*/b']}":  "only allowed at the end",
		"{'verbs': ['get'], 'kinds': ['config'], 'names': ['a**']}":    "only allowed at the end",
		"{'verbs': ['get'], 'kinds': ['config'], 'names': ['']}":       "names[0]: is empty",
		"{'verbs': ['get'], 'kinds': ['config'], 'regions': ['DC 1']}": "regions[0]",
		"{'verbs': ['admin'], 'kinds': ['cluster']}":                   "affects the whole region",
		"{'kinds': ['config']}":                                        "verbs: is required",
		"{'verbs': ['*'], 'kinds': ['*'], 'names': ['a'" + manyNames(): "combinations",
	}
	for _, rule := range slices.Sorted(maps.Keys(bad)) {
		if err := CheckRole(parse(&pb.Role{}, "{'name': 'r', 'rules': ["+rule+"]}")); err == nil || !strings.Contains(err.Error(), bad[rule]) {
			t.Errorf("%.80s: got %v, want %q", rule, err, bad[rule])
		}
	}
	if err := CheckRole(parse(&pb.Role{}, "{'name': 'admin', 'rules': [{'verbs': ['get'], 'kinds': ['*']}]}")); err == nil {
		t.Error("a built-in role can be replaced")
	}
	if err := CheckRole(parse(&pb.Role{}, "{'tenant': '*', 'name': 'r', 'rules': [{'verbs': ['admin'], 'kinds': ['cluster']}]}")); err != nil {
		t.Error(err)
	}
}

func manyNames() string { return strings.Repeat(", 'a'", 500) + "]}" }

func TestCheckBinding(t *testing.T) {
	secret := FormatToken(Entropy{})
	for fields, want := range map[string]string{
		"'subjects': []":   "subjects: is required",
		"'subjects': [{}]": "subjects[0]: is empty",
		"'subjects': [{'token': '" + secret + "'}]":                           "not its secret",
		"'subjects': [{'oidc': {'issuer': 'a'}}]":                             "exactly one of group and user",
		"'subjects': [{'oidc': {'issuer': 'a', 'group': '*'}}]":               "wildcards",
		"'subjects': [{'kubernetes': {'cluster': 'a', 'account': 'shop'}}]":   "NAMESPACE/NAME",
		"'subjects': [{'token': 'a'}], 'tenant': '*', 'namespaces': ['prod']": "not valid in a region-wide binding",
	} {
		err := CheckBinding(parse(&pb.Binding{}, "{'name': 'b', 'roles': ['reader'], "+fields+"}"))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[secretStart:]) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
}

func TestRoles_ExistWhileBound(t *testing.T) {
	s := newStore(t)
	if err := s.CheckRoles(shop, &pb.Binding{Roles: []string{"reader", "shared"}}); !fault.Is(err, fault.NotFound) {
		t.Errorf("a binding to a missing role: %v", err)
	}
	s.write(operator, putRole(RegionID, "shared", "{'verbs': ['get'], 'kinds': ['config']}"), "")
	s.write(operator, bind(shop, "ci", "shared"), "")
	if err := s.CheckUnused(Key(record.KindRole, RegionID, "shared")); !fault.Is(err, fault.Conflict) {
		t.Errorf("deleting a bound role: %v", err)
	}
	s.write(operator, unbind(shop, "ci"), "")
	if err := s.CheckUnused(Key(record.KindRole, RegionID, "shared")); err != nil {
		t.Error(err)
	}
}

func TestReview_AdministratorNeedsAnIssuer(t *testing.T) {
	s := newStore(t)
	a := s.caller(RegionID, "a", "admin")
	group := putTxn(Key(record.KindBinding, RegionID, "a"), parse(&pb.Binding{}, "{'roles': ['admin'], 'subjects': [{'oidc': {'issuer': 'corporate', 'group': 'g'}}]}"))
	s.write(a, group, "last administrator")
	issuer := SettingKey(IssuerPrefix + "corporate")
	s.write(a, putTxn(issuer, &pb.Role{}), "")
	s.write(a, group, "")
	s.write(a, &record.Txn{Then: []record.TxnOp{{Type: record.TxnDelete, Key: issuer}}}, "last administrator")
}

func TestReview_DeletionUncoversARegionWideRole(t *testing.T) {
	s := newStore(t)
	s.write(operator, putRole(RegionID, "shared", "{'verbs': ['*'], 'kinds': ['config']}"), "")
	s.write(operator, putRole(shop, "shared", "{'verbs': ['heartbeat'], 'kinds': ['instance']}"), "")
	remove := &record.Txn{Then: []record.TxnOp{{Type: record.TxnDelete, Key: Key(record.KindRole, shop, "shared")}}}
	s.write(s.caller(shop, "small", "publisher"), remove, `cannot grant role "shared"`)
	s.write(s.caller(shop, "admin", "admin"), remove, "")
}

func TestCheckRoom(t *testing.T) {
	s := newStore(t)
	role := &pb.Role{Rules: []*pb.RoleRule{{Verbs: []string{"get"}, Kinds: []string{"config"}, Names: slices.Repeat([]string{"a"}, maxCombinations)}}}
	binding := &pb.Binding{Roles: make([]string, 10), Namespaces: make([]string, 50)}
	for kind, m := range map[record.Kind]proto.Message{record.KindRole: role, record.KindBinding: binding} {
		n := 0
		for ; n < 100 && s.CheckRoom(Key(kind, shop, strconv.Itoa(n)), m) == nil; n++ {
			s.commit(putTxn(Key(kind, shop, strconv.Itoa(n)), m))
		}
		if n != 4 && kind == record.KindRole || n != 60 && kind == record.KindBinding {
			t.Errorf("%d large %s fit", n, kind.Row().Plural)
		}
		if s.CheckRoom(Key(kind, shop, "0"), m) != nil || s.CheckRoom(Key(kind, bank, "new"), m) != nil {
			t.Errorf("a %s cannot be replaced at the limit, or another tenant is affected", kind.Name())
		}
	}
}

func TestCheckRoom_ABindingForEachService(t *testing.T) {
	s := newStore(t)
	key := func(n int) record.Key { return Key(record.KindBinding, shop, strconv.Itoa(n)) }
	binding := &pb.Binding{Roles: []string{"proxy"}}
	value := putTxn(key(0), binding).Then[0].Value
	for n := range MaxBindings {
		if err := s.CheckRoom(key(n), binding); err != nil {
			t.Fatalf("binding %d: %v", n, err)
		}
		s.Put(&record.Record{Key: key(n), Value: value})
	}
	s.Put(&record.Record{Key: key(0), Value: value}) // a replacement counts once
	full := s.Fork()
	s.Policy = s.Fork()
	s.Remove(key(1))
	if err := s.CheckRoom(key(-1), binding); err != nil {
		t.Errorf("after a deletion: %v", err)
	}
	if err := full.CheckRoom(key(-1), binding); !fault.Is(err, fault.Exhausted) {
		t.Errorf("at the limit: %v", err)
	}
}

func TestWarnings(t *testing.T) {
	s := newStore(t)
	s.commit(putTxn(SettingKey(IssuerPrefix+"a"), &pb.Role{}))
	got := s.SubjectWarnings(parse(&pb.Binding{}, "{'subjects': [{'token': 't'}, {'oidc': {'issuer': 'a', 'group': 'g '}}, {'kubernetes': {'cluster': 'b'}}]}"))
	got = append(got, RoleWarnings(parse(&pb.Role{}, "{'rules': [{'verbs': ['heartbeat'], 'kinds': ['instance']}, {'verbs': ['heartbeat'], 'kinds': ['config']}]}"))...)
	want := []string{
		`subjects[1]: "g " starts or ends with a space, and names must match exactly`, `subjects[2]: this region has no issuer "b"`,
		"rules[1]: the verb heartbeat applies only to the kind instance and the kind lease",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
