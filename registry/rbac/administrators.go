package rbac

import (
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// administratorName is the preferred name of the token and the binding that AddAdministrator writes.
const administratorName = "admin"

func (p *Policy) administers(id *pb.Identity) bool {
	who := access.Principal{Identity: id, Rights: p.Rights(id)}
	return who.Administers(access.AllTenants)
}

// Administrators lists up to limit tokens and logins that have every permission in the region,
// including expired ones. Named tokens come first.
func (p *Policy) Administrators(limit int) []*Token {
	var found []*Token
	for _, t := range slices.AppendSeq(slices.Collect(p.Tokens(RegionID)), p.Logins("")) {
		if len(found) < limit && p.administers(p.Identity(t)) {
			found = append(found, t)
		}
	}
	return found
}

// AdministratorUntil returns when the region loses its last administrator if nothing changes. The
// time is zero if that never happens, and exists is false if the region has no administrator.
func (p *Policy) AdministratorUntil(now time.Time) (until time.Time, exists bool) {
	if !p.HasAdministrator(RegionID, now) {
		return time.Time{}, false
	}
	if p.HasAdministrator(RegionID, now.AddDate(1000, 0, 0)) {
		return time.Time{}, true
	}
	until = now
	for t := range p.Tokens(RegionID) {
		if end := t.GetExpires().AsTime(); end.After(until) && p.administers(p.Identity(t)) {
			until = end
		}
	}
	return until, true
}

// AddAdministrator adds the creation of a region-wide administrator token, and the removal of the
// revoked tokens, to a transaction. It sets the name and the hash in stored. It changes no existing
// binding, and ignores the limits on tokens and bindings, so that nothing can prevent a recovery.
func (p *Policy) AddAdministrator(txn *record.Txn, token string, stored *pb.StoredToken, revoked []*Token) error {
	var replaced *Token
	stored.Name = firstFreeName(func(name string) bool {
		replaced, _ = p.TokenNamed(RegionID, name)
		return replaced == nil || replaced.Expired(stored.GetCreated().AsTime()) || slices.Contains(revoked, replaced)
	})
	for _, t := range revoked {
		if t != replaced {
			RemoveToken(txn, t)
		}
	}
	name, revision := nameKey(RegionID, stored.GetName()), uint64(0)
	if replaced != nil {
		revision = replaced.Revision
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: tokenKey(replaced.Accessor)})
	}
	Require(txn, name, revision)
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: name})
	hash := Hash(token)
	stored.Hash = hash[:]
	if err := addPut(txn, tokenKey(Accessor(token)), stored); err != nil {
		return err
	}
	return p.bindAdministrator(txn, stored.GetName())
}

// bindAdministrator binds the role admin to a region-wide token, unless a binding already does.
func (p *Policy) bindAdministrator(txn *record.Txn, tokenName string) error {
	id := TokenIdentity(access.AllTenants, tokenName)
	for b := range under(p.rules.bySubject, subjectKey(id.GetSubjects()[0], RegionID)) {
		if len(b.GetNamespaces()) == 0 && slices.Contains(b.GetRoles(), access.AdminRole) {
			Require(txn, b.key, b.revision)
			return nil
		}
	}
	name := firstFreeName(func(name string) bool {
		_, exists := tree.Of(p.rules.bindings).Get(scoped(RegionID, name))
		return !exists
	})
	key := Key(record.KindBinding, RegionID, name)
	Require(txn, key, 0)
	return addPut(txn, key, &pb.Binding{Tenant: access.AllTenants, Name: name, Roles: []string{access.AdminRole}, Subjects: id.GetSubjects()})
}

// firstFreeName returns the first of admin, admin-2, admin-3 and so on that is free.
func firstFreeName(free func(name string) bool) string {
	name := administratorName
	for n := 2; !free(name); n++ {
		name = administratorName + "-" + strconv.Itoa(n)
	}
	return name
}

func addPut(txn *record.Txn, key record.Key, m proto.Message) error {
	value, err := proto.Marshal(m)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode the %s", key.Kind.Name())
	}
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: key, Value: value})
	return nil
}
