package region

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/roster"
)

const (
	// upToDateWithin is how long the linearizable read may take by which a member shows that it has caught up.
	upToDateWithin = 500 * time.Millisecond
	// reportWithin is how long a member has for its report.
	reportWithin = time.Second
	// rolesEvery is how often the leader checks whether a standby has been restarted as a replica, or the reverse.
	rolesEvery = 30 * time.Second
)

// draft is the roster while the leader decides on it.
type draft struct {
	*roster.Roster
	group roster.Group
	// stored is the roster before, revision that of its record.
	stored   *roster.Roster
	revision uint64
	// observed: the Raft group has done something that the record does not show yet.
	observed bool
}

// edit calls fn with the newest roster. Whoever else changes that or the Raft group meanwhile makes the changes of fn fail.
func (m *Members) edit(ctx context.Context, p *parts, fn func(*draft) error) (err error) {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return fault.New(fault.Busy, "another membership change is in progress").WithHint("try again")
	}
	d := &draft{stored: &roster.Roster{}}
	if d.group, err = p.node.Group(ctx); err != nil {
		return err
	}
	have := p.folder.Roster()
	if d.revision, err = p.readJSON(rosterKey(), d.stored); err != nil {
		return err
	}
	if d.stored.Origin != have.Origin {
		d.stored = have
	}
	m.adopt(p, d.stored)
	d.Roster = d.stored.Clone()
	for i, member := range d.Members {
		d.Members[i].Address = m.address(member)
	}
	d.observed = d.Observe(d.group)
	return fn(d)
}

// commit stores a draft together with further changes, and removes what the members that are gone have left.
func (m *Members) commit(ctx context.Context, p *parts, d *draft, actor, message string, ops ...record.TxnOp) error {
	for _, old := range d.stored.Members {
		if d.Replica(old.Replica) != nil {
			continue
		}
		if _, err := m.r.Propose(ctx, record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{Kind: record.AlarmNoSpace, Replica: old.Replica}}); err != nil {
			return err
		}
		if d.Named(old.Name) == nil {
			ops = append(ops, record.TxnOp{Type: record.TxnDelete, Key: NodeKey(old.Name)})
		}
	}
	d.Version++
	result, err := m.r.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{
		Shard:   record.ShardSystem,
		Compare: []record.Compare{{Key: rosterKey(), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: d.revision}},
		Then:    append(ops, record.TxnOp{Type: record.TxnPut, Key: rosterKey(), Value: encode(d.Roster)}),
		Writer:  record.Writer{Time: time.Now().UnixNano(), Actor: actor, Message: message},
	}})
	if err != nil {
		return err
	}
	if !result.Txn.Succeeded {
		return fault.New(fault.Unavailable, "the membership changed concurrently; the request was not applied").WithHint("try again")
	}
	m.adopt(p, d.Roster)
	return nil
}

// lead takes the steps that the roster asks for, until ctx ends with this node's leadership.
func (m *Members) lead(ctx context.Context, p *parts) {
	tick := time.NewTicker(rosterEvery)
	defer tick.Stop()
	began, failed := time.Now(), false
	for checked := began; lifecycle.Await(ctx, tick.C); {
		if list := p.folder.Roster(); !m.hasWork(list, began) && (time.Since(checked) < rolesEvery || len(list.Voters()) == len(list.Members)) {
			continue
		}
		step, err := m.step(ctx, p, began)
		if step.Action == "" {
			checked = time.Now()
		}
		if err != nil && !failed && ctx.Err() == nil {
			m.r.log.Warn("membership change failed; retrying", "error", err)
		}
		if failed = err != nil; failed || step.Action == "" {
			continue
		}
		if who := step.Member; who.Name != "" {
			m.r.log.Info("changing membership", "step", step.Action, "member", who.Name, "replica", who.Replica, "role", who.Shown(), "replaces", who.ReplacesName)
		}
		if m.stepped != nil {
			m.stepped(ctx, step)
		}
	}
}

// hasWork reports whether a member joins or leaves, or a standby may have to take over.
func (m *Members) hasWork(list *roster.Roster, began time.Time) bool {
	if m.r.cfg.Group != nil {
		return list.Changing() || m.maySpread(list, began)
	}
	return list.Changing() || slices.ContainsFunc(list.Members, func(s roster.Member) bool { return s.Shown() == roster.Standby }) &&
		slices.ContainsFunc(list.Voters(), func(v roster.Member) bool { return !m.r.hears(v.Name) })
}

// step takes the next step, if there is one. Silence counts from began at the earliest: before that this node may have been the one
// that was cut off.
func (m *Members) step(ctx context.Context, p *parts, began time.Time) (step roster.Step, err error) {
	ctx, cancel := context.WithTimeout(ctx, m.r.timeout().Extend(dutyTimeout, 3))
	defer cancel()
	actor := "node " + m.r.cfg.Node
	err = m.edit(ctx, p, func(d *draft) error {
		if d.observed {
			step.Action = roster.Record
			return m.commit(ctx, p, d, actor, "the Raft group changed")
		}
		reports := m.reports(ctx, d.Current())
		for _, member := range d.Current() {
			report := reports[member.Replica]
			report.SilentNanos = int64(m.silence(member.Name, began))
			reports[member.Replica] = report
		}
		switch step = m.nextStep(d, reports); step.Action {
		case "":
			return nil
		case roster.Record:
			return m.commit(ctx, p, d, actor, fmt.Sprintf("%s is %s", step.Member.Name, step.Member.Shown()))
		case roster.Remove:
			m.drain(ctx, step.Member, reports)
		}
		return p.node.Change(ctx, d.group, step)
	})
	return step, err
}

// silence returns how long a member has not been heard, counting from began or its admission at the earliest.
func (m *Members) silence(name string, began time.Time) time.Duration {
	if at, ok := m.admittedAt.Load(name); ok && at.(time.Time).After(began) {
		began = at.(time.Time)
	}
	if ago, heard := m.r.wire.LastHeard(name); heard {
		return min(ago, time.Since(began))
	}
	return time.Since(began)
}

// drain lets a living member finish its writes: after its removal it would not learn their outcome.
func (m *Members) drain(ctx context.Context, member roster.Member, reports roster.Reports) {
	if !reports[member.Replica].UpToDate || member.Name == m.r.cfg.Node {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, m.r.timeout().Extend(rosterEvery, 0.5))
	defer cancel()
	_, _ = m.r.wire.Call(ctx, member.Name, noderpc.Hold, nil) // otherwise its clients retry
}

// reports asks members how they are.
func (m *Members) reports(ctx context.Context, members []roster.Member) roster.Reports {
	ctx, cancel := context.WithTimeout(ctx, m.r.timeout().Extend(reportWithin, 1))
	defer cancel()
	all := make([]roster.Report, len(members))
	var asked sync.WaitGroup
	for i, member := range members {
		asked.Go(func() {
			if answer, err := m.r.wire.Call(ctx, member.Name, noderpc.Report, encode(member.Replica)); err == nil {
				_ = decode(answer, &all[i]) // the zero report: it does not answer
			}
		})
	}
	asked.Wait()
	reports := roster.Reports{}
	for i, member := range members {
		reports[member.Replica] = all[i]
	}
	return reports
}

// tellReport says how this node is, if it is the replica that is asked for.
func (m *Members) tellReport(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	var replica uint64
	p := m.r.parts.Load()
	if p == nil || decode(payload, &replica) != nil || replica != p.folder.Replica() {
		return nil, errStarting
	}
	ctx, cancel := context.WithTimeout(ctx, m.r.timeout().Extend(upToDateWithin, 0.75))
	defer cancel()
	report := roster.Report{Answers: true, Received: p.node.Received(), TakeOverNanos: int64(m.r.cfg.TakeOverAfter), AsReplica: m.r.cfg.Replica}
	if m.r.cfg.Group != nil {
		report.Zones = m.r.zonesHeard()
	}
	if _, once := p.node.Age(); once && p.node.Linearize(ctx) == nil {
		report.UpToDate = m.adoptStored(p)
	}
	if sum, err := p.store.Summary(); err == nil {
		report.Applied = sum.AppliedIndex
	}
	if disk, err := p.disk(); err == nil {
		report.LowDisk = disk.Low
	}
	return encode(report), nil
}

// Progress says in words how far the members are that join or leave, by name.
func (m *Members) Progress(ctx context.Context) map[string]string {
	p := m.r.parts.Load()
	if p == nil || !p.folder.Roster().Changing() {
		return nil
	}
	members := p.folder.Roster().Current()
	reports, newest := m.reports(ctx, members), uint64(0)
	for _, report := range reports {
		newest = max(newest, report.Applied)
	}
	progress := map[string]string{}
	for _, member := range members {
		switch report := reports[member.Replica]; {
		case member.Leaving:
			progress[member.Name] = "will leave when a majority of the other voters is up to date"
		case member.Role != roster.Joining:
		case !report.Answers:
			progress[member.Name] = "is not responding at " + member.Address + " yet"
		case report.LowDisk:
			progress[member.Name] = "cannot become a voter while its disk space is low: free up space"
		case report.UpToDate:
			progress[member.Name] = "has caught up"
		case newest == 0:
			progress[member.Name] = "waiting for the other members"
		case report.Applied == 0 && report.Received > 0:
			progress[member.Name] = fmt.Sprintf("catching up: %.1f MiB of the state received", float64(report.Received)/(1<<20))
		default:
			progress[member.Name] = fmt.Sprintf("catching up: at entry %d of %d", report.Applied, newest)
		}
	}
	return progress
}
