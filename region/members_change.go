package region

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/region/roster"
	"supercluster/upgrade/floor"
)

// maxGrants bounds the join tokens that have not expired.
const maxGrants = 64

// change is a request to the leader; one of its fields beside Actor is set.
type change struct {
	Actor   string         `json:"actor"`
	Invite  *roster.Offer  `json:"invite,omitempty"`
	Join    *joinRequest   `json:"join,omitempty"`
	Promote string         `json:"promote,omitempty"`
	Remove  string         `json:"remove,omitempty"`
	Finish  *finishRequest `json:"finish,omitempty"`
}

type finishRequest struct {
	Without []string `json:"without"`
}

// changed is the leader's answer.
type changed struct {
	Invitation Invitation     `json:"invitation,omitzero"`
	Roster     *roster.Roster `json:"roster,omitempty"`
	Level      uint32         `json:"level,omitempty"`
}

// Invitation lets a node join.
type Invitation = regioninfo.Invitation

// Invite makes the token with which a node joins, in place of the dead voter replaces if that is not empty.
func (m *Members) Invite(ctx context.Context, actor, node, replaces string, standby bool) (Invitation, error) {
	answer, err := m.request(ctx, change{Actor: actor, Invite: &roster.Offer{Node: node, ReplacesName: replaces, Standby: standby}})
	return answer.Invitation, err
}

// Promote records that a standby is to become a voter.
func (m *Members) Promote(ctx context.Context, actor, node string) error {
	_, err := m.request(ctx, change{Actor: actor, Promote: node})
	return err
}

// Remove records that a node is to leave, and revokes the token for its name.
func (m *Members) Remove(ctx context.Context, actor, node string) error {
	_, err := m.request(ctx, change{Actor: actor, Remove: node})
	return err
}

// FinishUpgrade raises the feature level to what all members but some dead ones can do, and gives it.
func (m *Members) FinishUpgrade(ctx context.Context, without []string) (uint32, error) {
	answer, err := m.request(ctx, change{Finish: &finishRequest{without}})
	if err == nil {
		_, err = m.r.Linearize(ctx) // the caller's next write is checked against this node's level
	}
	return answer.Level, err
}

// request has the leader decide on a change, and waits until this node shows it.
func (m *Members) request(ctx context.Context, c change) (answer changed, err error) {
	p := m.r.parts.Load()
	if p == nil {
		return answer, errStarting
	}
	if m.r.cfg.Dev && c.Finish == nil {
		return answer, fault.New(fault.Unsupported, "a development region supports only one node").WithHint("use `supercluster server` to run a region with more nodes")
	}
	ctx, cancel := context.WithTimeout(ctx, m.r.timeout().Extend(dutyTimeout, 3))
	defer cancel()
	leader, _ := p.node.Leader()
	name := p.nameOf(leader)
	if name == "" {
		return answer, m.noLeader(p)
	}
	data, err := m.r.wire.Call(ctx, name, noderpc.Change, encode(c))
	if fault.Is(err, fault.Deadline) {
		return answer, fault.New(fault.OutcomeUnknown, "the leader, %s, did not respond in time", name).WithHint("run the same command again")
	}
	if err == nil {
		err = decode(data, &answer)
	}
	if err == nil && answer.Roster != nil {
		m.adopt(p, answer.Roster)
	}
	return answer, err
}

// noLeader says how many voters must be back, if that is why there is no leader.
func (m *Members) noLeader(p *parts) error {
	list, reports := p.folder.Roster(), roster.Reports{}
	for _, member := range list.Current() {
		reports[member.Replica] = roster.Report{UpToDate: m.r.hears(member.Name)}
	}
	if why, ok := fault.As(list.HasQuorum(reports)); ok {
		return fault.New(fault.Unavailable, "%s", why.Message).WithHint("%s", why.Hint)
	}
	return fault.New(fault.Unavailable, "the region currently has no leader; nothing was changed").WithHint("try again")
}

// serveChange decides on a change.
func (m *Members) serveChange(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	p := m.r.parts.Load()
	if p == nil {
		return nil, errStarting
	}
	var c change
	if err := decode(payload, &c); err != nil {
		return nil, err
	}
	if c.Finish != nil {
		level, err := (&raising{r: m.r, p: p}).finish(ctx, c.Finish.Without)
		return encode(changed{Level: level}), err
	}
	var answer changed
	err := m.edit(ctx, p, func(d *draft) (err error) {
		if err := p.allApply(floor.Level); err != nil {
			return err
		}
		switch {
		case c.Invite != nil:
			answer.Invitation, err = m.invite(ctx, p, d, c.Actor, c.Invite)
		case c.Join != nil && m.r.cfg.Group != nil:
			err = m.admitToGroup(ctx, p, d, c.Join)
		case c.Join != nil:
			err = m.admit(ctx, p, d, c.Join)
		case c.Promote != "":
			if err = d.Promote(c.Promote, m.reports(ctx, d.Current())); err == nil {
				err = m.commit(ctx, p, d, c.Actor, "promote "+c.Promote)
			}
		default:
			err = m.remove(ctx, p, d, c.Actor, c.Remove)
		}
		answer.Roster = p.folder.Roster()
		return err
	})
	return encode(answer), err
}

func (m *Members) remove(ctx context.Context, p *parts, d *draft, actor, node string) error {
	invited, err := p.readJSON(grantKey(node), &roster.Grant{})
	if err != nil {
		return err
	}
	if invited == 0 || d.Named(node) != nil {
		if err := d.Remove(node, m.reports(ctx, d.Current())); err != nil {
			return err
		}
	}
	return m.commit(ctx, p, d, actor, "remove "+node, record.TxnOp{Type: record.TxnDelete, Key: grantKey(node)})
}

// grantKey is the key of the join token for a node. It changes only together with the roster, whose revision so guards both.
func grantKey(node string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindToken, Scope: record.ScopeRegion, Name: "join/" + node}
}

func (m *Members) invite(ctx context.Context, p *parts, d *draft, actor string, offer *roster.Offer) (Invitation, error) {
	if joined, err := d.Invite(offer, m.reports(ctx, d.Current())); joined || err != nil {
		return Invitation{Replaces: offer.Replaces}, err
	}
	id, known := p.folder.RegionID()
	if !known {
		return Invitation{}, errStarting
	}
	now := time.Now().Unix()
	ops, err := p.expiredGrants(ctx, offer.Node, now)
	if err != nil {
		return Invitation{}, err
	}
	token := roster.Token{
		Offer: *offer, Region: m.r.cfg.Region, RegionID: hex.EncodeToString(id[:]), CAs: m.r.cfg.fingerprints(),
		Ask: map[string]string{}, Secret: rand.Text() + rand.Text(), KeyID: m.r.cfg.tokenKeyID(), Lowest: d.Next,
	}
	if admitted := d.Named(offer.Node); admitted != nil && admitted.Shown() == roster.Joining {
		token.Lowest = admitted.Replica
	}
	for _, member := range d.Current() {
		if member.Name != offer.Node && member.Replica != offer.Replaces {
			token.Ask[member.Name] = member.Address
		}
	}
	grant := roster.Grant{Offer: *offer, Hash: roster.Hash(token.Secret), Origin: d.Origin, Expires: now + roster.TokenSeconds}
	ops = append(ops, record.TxnOp{Type: record.TxnPut, Key: grantKey(offer.Node), Value: encode(grant)})
	if err := m.commit(ctx, p, d, actor, "created a join token for "+offer.Node, ops...); err != nil {
		return Invitation{}, err
	}
	return Invitation{Token: token.Encode(), Expires: time.Unix(grant.Expires, 0), Replaces: offer.Replaces}, nil
}

// expiredGrants gives the deletions of the expired join tokens for other nodes than one.
func (p *parts) expiredGrants(ctx context.Context, except string, now int64) (ops []record.TxnOp, err error) {
	valid := 0
	_, err = p.store.Load(ctx, []record.Kind{record.KindToken}, func(rec record.Record) error {
		var grant roster.Grant
		switch {
		case decode(rec.Value, &grant) != nil || rec.Key != grantKey(grant.Node) || grant.Node == except:
		case now >= grant.Expires:
			ops = append(ops, record.TxnOp{Type: record.TxnDelete, Key: rec.Key})
		default:
			valid++
		}
		return nil
	})
	if err == nil && valid >= maxGrants {
		err = fault.New(fault.Exhausted, "%d join tokens were created within ten minutes, which is the limit", valid).WithHint("wait until a token expires")
	}
	return ops, err
}
