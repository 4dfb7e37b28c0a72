package sharedaccess

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// The group keeps the items of a region that has left it, and the members can still change them. That region goes on exchanging
// them, through calls to the group, until it has taken each of them out.

const (
	// listPage limits the items in one response.
	listPage = 1000
	// maxAhead limits how far the clock of a former member can be ahead.
	maxAhead = 24 * time.Hour
)

// formerCall is a request about the items of its sender. Without Item, it lists those from From on.
type formerCall struct {
	Item string `json:"item,omitempty"`
	From string `json:"from,omitempty"`
	// Home is the ID of another region. The call then revokes a token of it, or without Item asks whether the group has any item of it.
	Home string `json:"home,omitempty"`
	// Store replaces the version with the number Replaces.
	Store    *rbac.Version `json:"store,omitempty"`
	Replaces int64         `json:"replaces,omitempty"`
	// Spread waits briefly until the members have the version.
	Spread bool `json:"spread,omitempty"`
}

type formerAnswer struct {
	Items   []string     `json:"items,omitempty"`
	Version rbac.Version `json:"version,omitzero"`
	Has     bool         `json:"has,omitempty"`
}

func (s *Sender) askGroup(ctx context.Context, tenant string, call formerCall) (answer formerAnswer, err error) {
	payload, _ := json.Marshal(call) // it has no field that can fail
	if payload, err = s.cfg.Group.AskAboutAccess(ctx, tenant, payload); err != nil {
		return answer, err
	}
	return answer, json.Unmarshal(payload, &answer)
}

// listFormer adds the items of this region that groups which it has left still have. It removes those of a group that does not respond.
func (s *Sender) listFormer(ctx context.Context, view *registry.View, items map[rbac.Homed]bool) error {
	fence, err := s.federation()
	for t := range view.Tenants() {
		if !s.tenantState(view, t.GetId()).former {
			continue
		}
		failed, before := s.listTenant(ctx, t.GetId(), t.GetName(), items), len(items)
		if failed != nil {
			maps.DeleteFunc(items, func(h rbac.Homed, _ bool) bool { return h.Own() && h.Item.Tenant == t.GetId() })
		}
		// Only a region that has lost data cannot tell from its versions whether it ever was a member.
		if len(items) < before || justFenced(fence) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

func (s *Sender) listTenant(ctx context.Context, tenant uint32, name string, items map[rbac.Homed]bool) error {
	for from := ""; ; {
		answer, err := s.askGroup(ctx, name, formerCall{From: from})
		for _, name := range answer.Items {
			if item, ok := rbac.ItemOf(record.Key{Tenant: tenant, Kind: record.KindAccessReplica, Name: name}); ok && !item.IsSetting() {
				items[rbac.Homed{Item: item, Home: record.ScopeRegion}] = true
			}
			from = name + " "
		}
		if err != nil || len(answer.Items) < listPage {
			return err
		}
	}
}

// deliverRevocation gives the group the revocation of another region's token that this one has made while it was a member.
func (x *exchange) deliverRevocation(ctx context.Context, home string) error {
	if x.local.Revoked == "" || x.local.Region != x.self {
		return nil
	}
	_, err := x.askGroup(ctx, x.tenant.name, formerCall{Home: home, Item: x.Item.String(), Store: &x.local, Replaces: x.local.Base})
	return err
}

// noteGroups marks the bundles of which a group that this region is not in may have newer versions.
func (s *Sender) noteGroups(ctx context.Context, h *holdings) {
	for _, b := range h.bundles {
		if t := s.tenantState(h.view, b.tenant); t.former {
			answer, err := s.askGroup(ctx, t.name, formerCall{Home: h.region.Region.GetId()})
			b.inGroup = err != nil || answer.Has
		}
	}
}

// AnswerFormer answers a region of a tenant that is no member of the group. It can change its own items, but add none. The
// replica of this server must have all commits.
func (s *Sender) AnswerFormer(ctx context.Context, from [16]byte, tenant string, payload []byte) ([]byte, error) {
	var call formerCall
	if json.Unmarshal(payload, &call) != nil {
		return nil, fault.New(fault.Invalid, "a call about shared access is malformed")
	}
	store, err := s.cfg.Group.AccessStore()
	if err != nil {
		return nil, err
	}
	var answer formerAnswer
	home := hex.EncodeToString(from[:])
	if call.Home != "" {
		return answerAboutOther(ctx, store, groupPrefix+tenant+"/"+call.Home+"/", home, call)
	}
	prefix := groupPrefix + tenant + "/" + home + "/"
	key := groupKey(prefix + call.Item)
	if call.Item == "" {
		answer.Items, err = listGroup(store, prefix, call.From)
	} else {
		answer.Version, err = readGroup(store, key)
	}
	switch current, next := answer.Version, call.Store; {
	case err != nil:
	case call.Spread:
		spread(ctx, store, key)
	case next == nil:
	case current.Number == 0 || current.Number != call.Replaces:
		err = errAgain
	case next.Number != 0 && (next.Number <= current.Number || age(*next) < -maxAhead):
		err = fault.New(fault.Invalid, "the time of a change of shared access is out of range").WithHint("check the clocks of the regions")
	default:
		next.Region = home
		err = writeGroup(ctx, store, key, current, *next)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

// answerAboutOther reveals no version. Only a former member knows the number of one, which a revocation must name.
func answerAboutOther(ctx context.Context, store GroupStore, prefix, caller string, call formerCall) ([]byte, error) {
	if call.Store == nil {
		names, err := listGroup(store, prefix, "")
		if err != nil {
			return nil, err
		}
		return json.Marshal(formerAnswer{Has: len(names) > 0})
	}
	key := groupKey(prefix + call.Item)
	item, _ := rbac.ItemOf(record.Key{Kind: record.KindAccessReplica, Name: call.Item})
	current, err := readGroup(store, key)
	if err == nil && current.Number == call.Replaces && call.Store.Revoked != "" &&
		call.Store.Revoked == rbac.AccessorIn(item, current.Value) {
		by := record.Writer{Time: time.Now().UnixNano(), Actor: call.Store.Actor}
		err = writeGroup(ctx, store, key, current, current.Next(item, nil, caller, by))
	}
	return []byte("{}"), err
}

func listGroup(store GroupStore, prefix, from string) (names []string, err error) {
	all := record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: prefix + from, To: record.PrefixEnd(prefix)}
	err = state.Read(store, func(rows state.Reader) error {
		return state.EachRecord(rows, all, 0, func(r *record.Record) bool {
			names = append(names, strings.Clone(r.Key.Name[len(prefix):]))
			return len(names) < listPage
		})
	})
	return names, err
}
