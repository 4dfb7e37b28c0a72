package retirement

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"supercluster/api/keyaudit"
	"supercluster/audit"
	"supercluster/federation/adoption"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/access"
)

// maxAttempts bounds how often the new home plans a call again because one of its records has just changed.
const maxAttempts = 5

// Answer implements adoption.Data.
func (m *Mover) Answer(ctx context.Context, c adoption.DataCall) ([]byte, error) {
	var call transfer.Merge
	if json.Unmarshal(c.Payload, &call) != nil { // the error could quote a secret
		return nil, fault.New(fault.Invalid, "a call about the data of a namespace is malformed")
	}
	m.receiving.Lock()
	defer m.receiving.Unlock()
	answer, err := m.accept(ctx, c, call)
	for attempts := 1; fault.Is(err, fault.Conflict) && (call.Write || call.Withdraw) && attempts < maxAttempts; attempts++ {
		answer, err = m.accept(ctx, c, call)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

func (m *Mover) accept(ctx context.Context, c adoption.DataCall, call transfer.Merge) (answer transfer.Merged, _ error) {
	if err := m.cfg.Data.Secrets.CatchUp(ctx); err != nil {
		return answer, err
	}
	v, homes := m.cfg.Data.View(), m.cfg.Federation.Homes()
	tenant, _ := v.TenantName(c.Tenant)
	_, id, exists := v.NamespaceIDs(tenant, c.Namespace)
	if !exists || !homes.Federated(c.Tenant, id) {
		return answer, fault.New(fault.NotFound, "it lacks the namespace, or does not federate it").
			WithHint("create the namespace there, and run `supercluster namespace federate`")
	}
	space, err := m.cfg.Data.Open(registry.NamespaceOf(tenant, c.Namespace))
	if err != nil {
		return answer, err
	}
	defer space.Close()
	if space.Hold != 0 {
		return answer, fault.New(fault.Conflict, "its own data of the namespace is moving to another store, or has done so")
	}
	if to := v.MovedTo(registry.NamespaceOf(tenant, c.Namespace)); to != "" && to != hex.EncodeToString(c.From[:]) && len(call.Items) > 0 {
		return answer, fault.New(fault.Conflict, "it rejects the data of the namespace, which has moved from the group to another region").
			WithHint("run `supercluster namespace release` there, or choose another region")
	}
	if err := cmp.Or(m.checkKeys(ctx, call), m.admit(ctx, call)); err != nil {
		return answer, err
	}
	from := homes.Name(c.From)
	ceiling := v.Policy().Ceiling(c.Tenant, hex.EncodeToString(c.From[:]))
	sender := transfer.Sender{ID: c.From, Actor: c.Principal + "@" + from, Ceiling: ceiling}
	if call.Withdraw {
		answer, err = space.Withdraw(ctx, call, sender)
	} else {
		answer, err = space.Accept(ctx, call, sender)
	}
	if err == nil && call.Write && len(call.Items) > 0 {
		own := fmt.Sprintf("%08x/%08x/", c.Tenant, id)
		// The sender skips what is here already, so it may rely on the copies of others. They have not objected to its retirement.
		_, err = m.keepArrivals(ctx, func(_ state.Reader, from [16]byte, rest string) (bool, error) {
			return from != c.From && strings.HasPrefix(rest, own), nil
		})
	}
	m.record(ctx, c, call, answer.Changed, err)
	if f, ok := fault.As(err); ok && f.Kind == fault.Denied {
		return answer, f.WithHint("in region %s, run `supercluster tenant link TENANT --region %s --as %s --accept-access "+
			"--ceiling-verbs '*' --ceiling-kinds '*'`", v.Region(), from, tenant)
	}
	return answer, err
}

// checkKeys fails if this region cannot encrypt what is about to arrive.
func (m *Mover) checkKeys(ctx context.Context, call transfer.Merge) error {
	if !call.From.Encrypted || len(call.Items) > 0 {
		return nil
	}
	if why := m.cfg.Ring.Status(ctx).Sealed; why != nil || m.cfg.Ring.Protector(ctx) == "" {
		why = cmp.Or(why, fault.New(fault.Sealed, "it has no secrets key").WithHint("configure one there"))
		return fault.New(fault.Sealed, "it is sealed: %s", why.Message).WithHint("%s", why.Hint)
	}
	return nil
}

// admit fails if the audit log has no room for a call.
func (m *Mover) admit(ctx context.Context, call transfer.Merge) error {
	switch {
	case m.cfg.Audit != nil && call.Withdraw:
		return m.cfg.Audit.Admit(ctx, audit.Essential)
	case m.cfg.Audit != nil && call.Write:
		return m.cfg.Audit.Admit(ctx, audit.Ordinary)
	}
	return nil
}

// record adds the changes of a call to the audit log, or its denial. The changes have one kind.
func (m *Mover) record(ctx context.Context, c adoption.DataCall, call transfer.Merge, changed []transfer.ID, err error) {
	denied := fault.Is(err, fault.Denied)
	if m.cfg.Audit == nil || len(changed) == 0 && !denied || denied && m.cfg.Audit.Admit(ctx, audit.Ordinary) != nil {
		return
	}
	v, from := m.cfg.Data.View(), m.cfg.Federation.Homes().Name(c.From)
	name, _ := v.TenantName(c.Tenant)
	tenant, _ := v.Tenant(name)
	e := &audit.Entry{
		Actor: c.Principal + "@" + from, Origin: from, Protocol: "federation", Method: "Retirement/StoreData", Verb: string(access.VerbPut),
		Tenant: name, TenantUID: tenant.GetUid(), Namespace: c.Namespace, Outcome: audit.OutcomeOK, Denied: denied,
	}
	if call.Withdraw {
		e.Method, e.Verb = "Retirement/WithdrawData", string(access.VerbDelete)
	}
	if f, ok := fault.As(err); ok && denied {
		e.Reason = f.Message
	}
	if err != nil {
		e.Outcome = fault.KindOf(err).String()
	}
	for _, id := range changed {
		e.Kind, e.Names = id.Kind.Name(), append(e.Names, redact.All(keyaudit.Name(&access.Request{Kind: id.Kind, Name: id.Name})))
	}
	e.Names = slices.Compact(e.Names) // the versions of a secret have its name
	m.cfg.Audit.Record(e)
}
