package schedule

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/archive"
	"supercluster/region/noderpc"
	"supercluster/region/record"
)

// Methods of the node channel. The composition root registers HandleSees and HandleStatus
// for them with Region.Handle.
const (
	MethodSees   = noderpc.BackupVisible
	MethodStatus = noderpc.ScheduleStatus
)

// verifyRequest is the payload of MethodStatus for Verify.
const verifyRequest = "verify"

// askLimit bounds a question to another node, probeLimit one to an archive on behalf of a caller, and groupLimit one
// to the group.
const (
	askLimit   = 5 * time.Second
	probeLimit = 3 * time.Second
	groupLimit = 1500 * time.Millisecond
)

// grace is how late a backup may be beyond half its interval, as in the alert BackupScheduleLate.
const grace = 15 * time.Minute

// Probe reports why this node cannot list the archive of a schedule.
func (r *Runner) Probe(ctx context.Context, s *pb.BackupSchedule) error {
	if s.GetPaused() || r.cfg.Paused {
		return nil
	}
	a, err := r.open(s)
	if err != nil {
		return err
	}
	defer a.Close()
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	_, err = a.List(ctx)
	return err
}

// shared asks the other nodes whether they can read a file, since any of them may lead next. One that does not answer is asked at the next audit.
func (w *worker) shared(ctx context.Context, f archive.File) error {
	for _, node := range w.cfg.Region.Alive() {
		if node == w.cfg.Node || w.ofGroup { // the worker of the region checks the same location
			continue
		}
		asking, cancel := context.WithTimeout(ctx, askLimit)
		problem, err := w.cfg.Region.Call(asking, node, MethodSees, []byte(f.Name()))
		cancel()
		if err == nil && len(problem) > 0 {
			return fault.New(fault.Unavailable, "node %s cannot read the backups that %s writes: %s", node, w.cfg.Node, problem)
		}
	}
	return nil
}

// HandleSees answers why this node cannot open the file of a name; nothing if it can.
func (r *Runner) HandleSees(ctx context.Context, _ string, name []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	all, err := r.schedules(ctx, record.LevelLinearizable)
	f, ok := archive.ParseName(string(name))
	at := slices.IndexFunc(all, func(s *pb.BackupSchedule) bool { return s.GetName() == f.Schedule })
	if !ok || at < 0 {
		return nil, err
	}
	a, err := r.open(all[at])
	if err != nil {
		return []byte(err.Error()), nil
	}
	defer a.Close()
	file, err := a.Get(ctx, f)
	if err != nil {
		return []byte(err.Error()), nil
	}
	return nil, file.Close()
}

// Status asks the leader how far each schedule is.
func (r *Runner) Status(ctx context.Context) (*pb.ListScheduleStatusResponse, error) {
	return r.ask(ctx, nil)
}

// Verify is Status, but also starts an audit of each archive.
func (r *Runner) Verify(ctx context.Context) (*pb.ListScheduleStatusResponse, error) {
	return r.ask(ctx, []byte(verifyRequest))
}

func (r *Runner) ask(ctx context.Context, request []byte) (*pb.ListScheduleStatusResponse, error) {
	leader := r.cfg.Region.Leader()
	if leader == "" {
		return nil, fault.New(fault.Unavailable, "the region has no leader, so no backups are being created").WithHint("see `supercluster members`")
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	answer, err := r.cfg.Region.Call(ctx, leader, MethodStatus, request)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListScheduleStatusResponse{}
	return resp, proto.Unmarshal(answer, resp)
}

// HandleStatus answers Status and Verify on the leader.
func (r *Runner) HandleStatus(ctx context.Context, _ string, request []byte) ([]byte, error) {
	at, err := r.cfg.Region.Linearize(ctx)
	if err != nil {
		return nil, err
	}
	all, err := r.schedules(ctx, record.LevelLocal)
	if err != nil {
		return nil, err
	}
	resp, workers := &pb.ListScheduleStatusResponse{Node: r.cfg.Node, Revision: at.Data, SystemRevision: at.System}, r.running()
	if string(request) == verifyRequest {
		for _, w := range workers {
			w.update(func(p *progress) { p.asked++ })
		}
	}
	group, groupErr := r.group()
	if group != nil && len(all) > 0 {
		resp.GroupRevision, groupErr = revisionOf(ctx, group)
	}
	for _, s := range all {
		status := statusOf(s, workers, group != nil, groupErr)
		if warning := r.keyWarning(s); warning != "" {
			status.Warnings = append(status.Warnings, "on node "+r.cfg.Node+", "+warning)
		}
		resp.Schedules = append(resp.Schedules, status)
	}
	return proto.Marshal(resp)
}

// keyWarning returns the warning about the region's key if a schedule encrypts for it.
func (r *Runner) keyWarning(s *pb.BackupSchedule) string {
	if r.cfg.KeyWarning == nil || s.GetPlaintext() || len(s.GetRecipients()) > 0 {
		return ""
	}
	return r.cfg.KeyWarning()
}

// revisionOf returns the current revision of the group. It gives up early enough for the status of the region to be delivered.
func revisionOf(ctx context.Context, group Store) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, groupLimit)
	defer cancel()
	at, err := group.Linearize(ctx)
	if err != nil {
		return 0, fault.New(fault.Unavailable, "no majority of its voters responds").
			WithHint("`supercluster backup create --group --level local` needs none")
	}
	return at.Data, nil
}

// statusOf describes a schedule. groupErr is why the group cannot be read.
func statusOf(s *pb.BackupSchedule, workers map[job]*worker, hasGroup bool, groupErr error) *pb.ScheduleStatus {
	part := func(group bool) *pb.ScheduleStatus {
		if w := workers[job{s.GetName(), group}]; w != nil && proto.Equal(w.schedule, s) {
			return w.now().status(s)
		}
		return progress{}.status(s)
	}
	out := part(false)
	if s.GetPaused() || !hasGroup && groupErr == nil {
		return out
	}
	out.Group = part(true)
	if groupErr != nil {
		out.Group.State, out.Group.Problems = "failing", []string{groupErr.Error()}
	}
	for _, problem := range out.GetGroup().GetProblems() {
		if !slices.Contains(out.GetProblems(), problem) {
			out.Problems = append(out.Problems, "cannot back up the group: "+problem)
		}
		out.State = "failing"
	}
	return out
}

func (p progress) status(s *pb.BackupSchedule) *pb.ScheduleStatus {
	out := &pb.ScheduleStatus{
		Name: s.GetName(), To: s.GetTo(), State: "starting", Size: uint64(p.full.Size), Revision: max(p.end.Revision, p.full.Revision), SystemRevision: p.system,
		Verifying: p.asked != p.answered,
	}
	if !p.full.Time.IsZero() {
		out.LastFull, out.CoveredUntil = timestamppb.New(p.full.Time), timestamppb.New(p.covered)
	}
	if p.warning != "" {
		out.Warnings = []string{p.warning}
	}
	if p.keyless {
		out.Warnings = append(out.Warnings, "the backups are not encrypted, because the region has neither secrets.key nor a KMS: "+
			"configure one, or set `recipients` or `plaintext: true` in the schedule")
	}
	for _, problem := range p.problems {
		if problem != "" && !slices.Contains(out.Problems, problem) {
			out.Problems = append(out.Problems, problem)
		}
	}
	if len(out.Problems) == 0 && (p.overdue(p.full.Time, s.GetEvery().AsDuration()) || p.overdue(p.covered, s.GetChangesEvery().AsDuration())) {
		out.Problems = []string{"a backup is overdue, and " + s.GetTo() + " reports no error: check whether it is unresponsive"}
	}
	switch {
	case s.GetPaused():
		out.State = "paused"
	case len(out.Problems) > 0:
		out.State = "failing"
	case p.chained && p.audited != (archive.File{}):
		out.State = "ok"
	}
	return out
}

// overdue finds storage that hangs: a call on a dead NFS mount neither fails nor ends with its context.
func (p progress) overdue(last time.Time, every time.Duration) bool {
	late := grace
	if !p.chained {
		late = archive.UploadLimit // changes wait for the full backup that begins a chain
	}
	return every > 0 && !p.began.IsZero() && time.Since(p.began) > late && time.Since(last) > every*3/2+late
}

func (r *Runner) measure() error {
	m := r.cfg.Meter
	good, err1 := m.Float64ObservableGauge("supercluster.backup.schedule.last_good_time", metric.WithUnit("s"), metric.WithDescription(
		"Unix time in seconds up to which a schedule has verified backups, by type (full, changes, group-full, group-changes); "+
			"0 before the first backup. Reported by the leader."))
	interval, err2 := m.Float64ObservableGauge("supercluster.backup.schedule.interval", metric.WithUnit("s"),
		metric.WithDescription("Configured interval between the backups of a schedule, by type. Reported by the leader."))
	problems, err3 := m.Int64ObservableGauge("supercluster.backup.schedule.problems",
		metric.WithDescription("Problems that `backup status` shows for a schedule. Reported by the leader."))
	lost, err4 := m.Int64Counter("supercluster.backup.schedule.losses",
		metric.WithDescription("Times that a verified file was later found missing from its directory or bucket."))
	if err := cmp.Or(err1, err2, err3, err4); err != nil {
		return err
	}
	r.lost = lost
	lost.Add(context.Background(), 0) // Prometheus sees no increase in a counter that appears with 1
	_, err := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		workers := r.running()
		group, groupErr := r.group()
		for key, w := range workers {
			p, schedule := w.now(), attribute.String("schedule", key.schedule)
			observe := func(kind string, last time.Time, every time.Duration) {
				if key.group {
					kind = "group-" + kind
				}
				if labels := metric.WithAttributes(schedule, attribute.String("type", kind)); every > 0 {
					o.ObserveFloat64(good, float64(max(last.UnixMilli(), 0))/1000, labels)
					o.ObserveFloat64(interval, every.Seconds(), labels)
				}
			}
			observe("full", p.full.Time, w.schedule.GetEvery().AsDuration())
			observe("changes", p.covered, w.schedule.GetChangesEvery().AsDuration())
			if !key.group {
				status := statusOf(w.schedule, workers, group != nil, groupErr)
				o.ObserveInt64(problems, int64(len(status.GetProblems())), metric.WithAttributes(schedule))
			}
		}
		return nil
	}, good, interval, problems)
	return err
}
