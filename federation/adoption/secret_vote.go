package adoption

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/secretspec"
)

// Secrets follow the takeover of a placement of their tenant. If there is none, the regions that share their
// namespace vote on them separately. A region gives its vote to one candidate until it hears the lost region
// again. The winner stores the decision, which package secrets/replica copies into each secret.

// cover is the last takeover of a tenant's placement from the lost region.
type cover struct {
	time int64
	// rival is the region that made it, or zero for this one.
	rival [16]byte
}

// resumed reports whether a takeover has only returned a placement to the home that had released it. That covers no
// secrets: other regions could not compete for the placement, and may be voting on the secrets.
func resumed(stored *pb.StoredAdoption) bool {
	steps := stored.GetSteps()
	if len(steps) < 2 {
		return false
	}
	release, last := steps[len(steps)-2], steps[len(steps)-1]
	return release.GetKind() == pb.AdoptionStep_KIND_MOVE && len(release.GetAdopted()) == 0 && bytes.Equal(release.GetFrom(), last.GetHome())
}

// includes reports whether the lost region had a secret by then, and the new home has a copy.
func (c cover) includes(status *pb.SecretStatus) bool {
	since := status.GetCreated().AsTime().UnixNano()
	for _, period := range status.GetHomes() {
		since = max(since, period.GetSince().AsTime().UnixNano())
	}
	return since < c.time && (c.rival == [16]byte{} || namesRegion(&pb.Secret{Status: status}, c.rival))
}

func (c cover) omits(status *pb.SecretStatus) bool { return !c.includes(status) }

// voteOnSecrets checks the takeover of the secrets that no placement covers, and with commit, decides it.
func (t *takeover) voteOnSecrets(ctx context.Context, all []*survey, commit bool) error {
	err := runSurveys(ctx, all)
	for i := 0; err == nil && i < len(all); i++ {
		err = t.checkSecretVotes(all[i])
	}
	for i := 0; err == nil && commit && i < len(all); i++ {
		err = t.decideSecrets(ctx, all[i])
	}
	return err
}

// checkSecrets finds the obstacles to a vote on secrets before any placement is taken over.
func (t *takeover) checkSecrets(ctx context.Context) error {
	uncovered, err := t.uncoveredSecrets()
	if err != nil {
		return err
	}
	return t.voteOnSecrets(ctx, uncovered, false)
}

// uncoveredSecrets returns a survey for each namespace with a secret that no takeover of a placement includes.
func (t *takeover) uncoveredSecrets() (all []*survey, err error) {
	err = t.eachSpace(func(s *space) error {
		if t.covered[s.Space.Tenant].time == math.MaxInt64 {
			return nil
		}
		found, err := t.hasCopy(s, t.covered[s.Space.Tenant].omits)
		if err != nil || !found {
			return err
		}
		v, err := t.newSurvey(s, "", t.Region, s.id(state.AliasSelf), t.Principal)
		all = append(all, v)
		return err
	})
	return all, err
}

// hasCopy reports whether a namespace has a selected copy from the lost region.
func (t *takeover) hasCopy(s *space, selected func(*pb.SecretStatus) bool) (found bool, err error) {
	lost := hex.EncodeToString(t.Region[:])
	err = state.EachRecord(s.rows, s.records(record.KindSecret, record.KindSecret.Row().Scope, ""), 0, func(rec *record.Record) bool {
		status := secretStatus(rec)
		found = status.GetHomeId() == lost && selected(status)
		return !found
	})
	return found, err
}

// checkRival requires Force for the secrets that existed when another region took over, because a copy can be
// wrong about which regions have one. That region gets some time to adopt those that name it.
func (t *takeover) checkRival(v *survey, c cover) error {
	return t.read(v.in, func(_ state.Reader, s *space) error {
		existed, existedErr := t.hasCopy(s, cover{time: c.time}.includes)
		left, leftErr := t.hasCopy(s, c.includes)
		switch err, rival := errors.Join(existedErr, leftErr), t.cfg.Peers.Name(c.rival); {
		case err != nil || !existed:
			return err
		case left && (!t.Force || t.isRecent(c.time)):
			return t.errTaken(rival).WithHint("repeat the command in that region; if it cannot adopt its remaining secrets, use --force here a minute later")
		default:
			return t.needsForce("region %s has taken over the secrets of %s, but has no copy of some", rival, v.what)
		}
	})
}

func (t *takeover) isRecent(at int64) bool {
	return t.cfg.Here.Now().Sub(time.Unix(0, at)) < voteWithin
}

func (t *takeover) checkSecretVotes(v *survey) error {
	if c := t.covered[v.in.Tenant]; c.rival != [16]byte{} {
		if err := t.checkRival(v, c); err != nil {
			return err
		}
	}
	here, finished := &v.regions[0], map[[16]byte]bool{}
	for _, g := range v.regions {
		vote := g.GetSecretVote()
		switch other := vote != nil && regionID(vote.GetHome()) != here.id; {
		case g.id == t.Region:
		case g.err != nil:
			t.warn("region %s could not be asked; its newer changes, if any, will be listed as superseded", g.name)
		case other && isTakeover(vote):
			if err := t.checkRival(v, cover{vote.GetTime(), g.id}); err != nil {
				return err
			}
			finished[g.id] = true
		case here.behind(g.MoveReport) && t.cfg.Peers.Find(t.Region) != nil && !t.DryRun:
			return t.errBehind(g.name)
		}
	}
	for _, g := range v.regions {
		if vote := g.GetSecretVote(); vote != nil && regionID(vote.GetHome()) != here.id {
			candidate := regionID(vote.GetHome())
			if !finished[candidate] && t.silence(candidate) < silence && t.isRecent(vote.GetTime()) {
				return t.errInProgress(candidate)
			}
			g.Allowed = false // its vote is taken
		}
	}
	return t.checkWitnesses(v)
}

// decideSecrets collects the votes that checkWitnesses has counted. All candidates ask in the same order, so
// that the first voter stops all but one of them.
func (t *takeover) decideSecrets(ctx context.Context, v *survey) error {
	kind := pb.AdoptionStep_KIND_MAJORITY
	for _, g := range slices.SortedFunc(slices.Values(v.regions), func(a, b surveyed) int { return bytes.Compare(a.id[:], b.id[:]) }) {
		if t.Force {
			kind = pb.AdoptionStep_KIND_FORCED
		} else if g.id != t.Region && g.GetAllowed() {
			if _, err := v.ask(ctx, g.id, pb.MoveCall_ACTION_VOTE_ON_SECRETS); err != nil {
				return err
			}
		}
	}
	return t.storeSecretVote(ctx, v.in, v.call, kind)
}

// storeSecretVote commits this region's vote for a candidate, or with a kind, its own decision.
func (a *Adopter) storeSecretVote(ctx context.Context, in Space, call *pb.MoveCall, kind pb.AdoptionStep_Kind) error {
	lost := regionID(call.GetFrom())
	w := record.Writer{Time: a.cfg.Here.Now().UnixNano(), Actor: "federation", Message: "take over the secrets of region " + a.cfg.Peers.Name(lost)}
	value, err := local.Encode(&pb.AdoptionStep{From: lost[:], Home: call.GetTo(), Time: w.Time, Principal: call.GetPrincipal(), Kind: kind})
	if err != nil {
		return err
	}
	var txn *record.Txn
	if err := a.read(in, func(_ state.Reader, s *space) error {
		vote, revision, err := s.secretVote(lost)
		switch {
		case err != nil:
			return err
		case s.aliasOf(lost[:]) <= state.AliasSelf || a.silence(lost) < silence:
			return fault.New(fault.Conflict, "region %s is not lost: region %s still hears it", a.cfg.Peers.Name(lost), a.self())
		case vote != nil && !bytes.Equal(vote.GetHome(), call.GetTo()) && kind != pb.AdoptionStep_KIND_FORCED:
			return a.errInProgress(regionID(vote.GetHome()))
		case vote == nil || kind != pb.AdoptionStep_KIND_UNSPECIFIED:
			key := in.secretVoteKey(lost)
			txn = &record.Txn{
				Writer: w, Then: []record.TxnOp{{Type: record.TxnPut, Key: key, Value: value}},
				Compare: []record.Compare{{Key: key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}},
			}
		}
		decided := kind != pb.AdoptionStep_KIND_UNSPECIFIED
		if decided {
			txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: secretspec.TakeoverKey(hex.EncodeToString(lost[:]), in.Tenant, in.Namespace), Value: value})
		}
		return a.checkObstacle(s, decided)
	}); err != nil || txn == nil {
		return err
	}
	result, err := a.cfg.Here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	if local.TooLate(err) || err == nil && !result.Txn.Succeeded {
		return busy("the vote of region %s has just changed", a.self())
	}
	return err
}

func (in Space) secretVoteKey(lost [16]byte) record.Key {
	return secretspec.VoteKey(hex.EncodeToString(lost[:]), in.Tenant, in.Namespace)
}

// secretVote returns nil if this region has not voted on the secrets of a lost region.
func (s *space) secretVote(lost [16]byte) (_ *pb.AdoptionStep, revision uint64, err error) {
	rec, found, err := state.Get(s.rows, s.secretVoteKey(lost), 0)
	if err != nil || !found {
		return nil, 0, err
	}
	vote := &pb.AdoptionStep{}
	return vote, rec.ModifyRevision, proto.Unmarshal(rec.Value, vote)
}

// endedSecretVotes returns the deletions of the votes about regions that have returned.
func (a *Adopter) endedSecretVotes(r state.Reader) (deletes []record.TxnOp, err error) {
	votes, err := state.ReadRange(r, secretspec.Votes(), 0)
	for i := range votes.Records {
		vote := &pb.AdoptionStep{}
		err = errors.Join(err, proto.Unmarshal(votes.Records[i].Value, vote))
		if quiet, heard := a.cfg.Silence(regionID(vote.GetFrom())); heard && quiet < silence {
			deletes = append(deletes, record.TxnOp{Type: record.TxnDelete, Key: votes.Records[i].Key})
		}
	}
	return deletes, err
}

// finishSecrets lists the secrets that the caller is to adopt, and makes sure that the other regions follow.
func (t *takeover) finishSecrets(ctx context.Context) error {
	if err := t.listSecrets(ctx); err != nil {
		return err
	}
	uncovered, err := t.uncoveredSecrets()
	switch {
	case err != nil:
		return err
	case len(t.taken) == 0 && len(uncovered) == 0 && t.other != "":
		return t.errTaken(t.other).WithHint("use `supercluster namespace move` to change the homes again")
	case len(t.taken) > 0 && len(t.progress.GetRemaining()) > 0:
		// The takeover may be long past, so the secrets need the evidence of the other regions again.
		if err := cmp.Or(t.checkLost(ctx), t.checkWitnesses(t.taken[0])); err != nil {
			return err
		}
	}
	if err := t.voteOnSecrets(ctx, uncovered, !t.DryRun); err != nil || len(uncovered) == 0 {
		return err
	}
	return t.listSecrets(ctx) // a newer copy may have arrived during the vote
}

func (t *takeover) errTaken(by string) *fault.Error {
	return fault.New(fault.Conflict, "region %s has already taken over region %s", by, t.cfg.Peers.Name(t.Region))
}

func (a *Adopter) errInProgress(candidate [16]byte) error {
	return fault.New(fault.Conflict, "a takeover by region %s is in progress", a.cfg.Peers.Name(candidate)).WithHint("wait for it; use --force if that region is lost too")
}
