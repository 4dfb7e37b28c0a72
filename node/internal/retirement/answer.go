package retirement

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"

	"supercluster/federation/adoption"
	"supercluster/internal/base/fault"
	"supercluster/internal/global/transfer"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxAttempts bounds how often the new home plans a call again because one of its records has just changed.
const maxAttempts = 5

func (m *Mover) checkLevel() error {
	if level := m.cfg.Region.Status().FeatureLevel; level < record.LevelSurvival {
		return fault.New(fault.Conflict, "region %s is at feature level %d, and moving data requires level %d",
			m.cfg.Data.View().Region(), level, record.LevelSurvival).WithHint("finish its upgrade; `supercluster upgrade check` shows what is left")
	}
	return nil
}

// Answer implements adoption.Data.
func (m *Mover) Answer(ctx context.Context, c adoption.DataCall) ([]byte, error) {
	var call transfer.Merge
	if json.Unmarshal(c.Payload, &call) != nil { // the error could quote a secret
		return nil, fault.New(fault.Invalid, "a call about the data of a namespace is malformed")
	}
	if err := m.checkLevel(); err != nil {
		return nil, err
	}
	answer, err := m.accept(ctx, c, call)
	for attempts := 1; fault.Is(err, fault.Conflict) && call.Write && attempts < maxAttempts; attempts++ {
		answer, err = m.accept(ctx, c, call)
	}
	if err != nil {
		return nil, err
	}
	if call.Write && len(call.Items) > 0 && len(answer.Conflicts) == 0 {
		m.cfg.Log.Info("stored records of a region that retires", "region", m.cfg.Federation.Homes().Name(c.From), "principal", c.Principal,
			"namespace", c.Namespace, "kind", call.Items[0].Kind.Name(), "records", len(call.Items))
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
	if err := m.checkKeys(ctx, call); err != nil {
		return answer, err
	}
	from := homes.Name(c.From)
	answer, err = space.Accept(ctx, call, v.Policy().Ceiling(c.Tenant, hex.EncodeToString(c.From[:])), c.Principal+"@"+from)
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
