package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

const (
	maxProblems = 100
	// sinceSkew is how far the clock of a client may be ahead when it passes the present as since.
	sinceSkew = 5 * time.Second
	// continuesFrom precedes the hash of the last missing entry in the note that follows a gap.
	continuesFrom = "; the log continues from the hash "
)

// Report is the result of verifying one log.
type Report struct {
	*pb.AuditLogReport
	// Warnings name the parts that were not checked, and the places where entries may be missing.
	Warnings []*pb.AuditWarning
}

func (r *Report) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, &pb.AuditWarning{Node: r.Node, Message: fmt.Sprintf(format, args...)})
}

func checkSince(since time.Time) error {
	if time.Until(since) > sinceSkew {
		return fault.Field("since", "must not be in the future").WithHint("use a time shortly after the damage that you have investigated")
	}
	return nil
}

// HandleVerify verifies this node's log for a node of the region.
func (l *Log) HandleVerify(ctx context.Context, from string, payload []byte) ([]byte, error) {
	req := &pb.VerifyAuditLogRequest{}
	if err := proto.Unmarshal(payload, req); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	report, err := l.verify(ctx, req.GetSince().AsTime())
	if err != nil {
		return nil, readError(err)
	}
	resp := &pb.VerifyAuditLogResponse{Logs: []*pb.AuditLogReport{report.AuditLogReport}, Warnings: report.Warnings}
	if text := l.warning(); text != "" {
		resp.Warnings = append(resp.Warnings, &pb.AuditWarning{Node: l.cfg.Node, Message: text})
	}
	return proto.Marshal(resp)
}

// verify checks the files against the state in memory, which was checked against the signed heads
// when the log was opened.
func (l *Log) verify(ctx context.Context, since time.Time) (*Report, error) {
	release, err := acquire(ctx, l.pinned)
	if err != nil {
		return nil, err
	}
	defer release()
	_, _ = l.checkpoint(ctx) // a disk that fails can still be verified
	s, err := l.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	h, _ := l.signer.current()
	signed := min(h.Last, s.written.sequence)
	h.Last, h.Hash, h.Closed = s.written.sequence, string(s.written.hash[:]), true
	v := newVerifier(l.cfg.Dir, &h, since)
	v.report.Signed, v.report.Anchored = signed, l.counts.anchored.Load()
	err = v.check(ctx, s.files)
	for line := range bytes.Lines(s.unwritten) {
		v.checkNote(line)
	}
	return v.report, err
}

// VerifyDir verifies the log in a directory, which may be a copy or in use. If signer is not empty,
// the head must be signed by that key. Problems that precede an intact entry from before since are
// ignored.
func VerifyDir(ctx context.Context, dir, signer string, since time.Time) (*Report, error) {
	if err := checkSince(since); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		h, headErr := readHead(dir)
		files, err := listSegments(dir)
		switch {
		case errors.Is(err, syscall.ENOTDIR):
			return nil, fault.New(fault.Invalid, "%s is not a directory", dir).
				WithHint("specify the directory of audit.dir; a single file or an export has no signed head to verify")
		case err != nil || headErr != nil && !lost(headErr):
			return nil, fault.Wrap(fault.Invalid, cmp.Or(err, headErr), "cannot read audit directory %s", dir)
		case len(files) == 0 && errors.Is(headErr, fs.ErrNotExist):
			return nil, fault.New(fault.NotFound, "directory %s contains no audit log", dir).
				WithHint("specify the directory of audit.dir, which is `audit` in the data directory by default")
		case headErr != nil:
			return &Report{AuditLogReport: &pb.AuditLogReport{Files: uint32(len(files)), Problems: []*pb.AuditProblem{
				{File: headName, Message: "the head is missing, or its signature is invalid"},
			}}}, nil
		}
		v := newVerifier(dir, h, since)
		if err := v.check(ctx, files); err != nil {
			return nil, fault.Wrap(fault.KindOf(err), err, "cannot read audit directory %s", dir)
		}
		if signer != "" && signer != h.Signer {
			v.problem(headName, 0, 0, "the head is signed by %s, not by %s", h.Signer, signer)
		}
		if !h.Closed {
			v.report.warn("is running or did not shut down cleanly: entries after %d may be missing", v.highest)
		}
		// A running node may have deleted files, or restarted, since the head was read.
		now, err := readHead(dir)
		if len(v.report.Problems) == 0 || err != nil || now.First == h.First && now.Closed == h.Closed || attempt == 3 {
			return v.report, nil
		}
	}
}

// verifier follows the chain from the first entry of a head to its last.
type verifier struct {
	dir    string
	head   *head
	since  int64
	report *Report
	hasher

	// previous is the last entry that was read. If chained is false, its hash is not known.
	previous link
	chained  bool
	// highest is the highest sequence number that was read.
	highest uint64
	// ignored is the newest entry up to which since hides damage.
	ignored uint64
	// rewritten is set if the last signed entry has another hash than the head.
	rewritten bool
	// file and line locate the current line.
	file string
	line uint64
}

func newVerifier(dir string, h *head, since time.Time) *verifier {
	v := &verifier{dir: dir, head: h, since: nanos(since), previous: link{sequence: h.First - 1}, highest: h.First - 1}
	v.chained = copy(v.previous.hash[:], h.Before) == len(digest{})
	v.report = &Report{AuditLogReport: &pb.AuditLogReport{Node: h.Node, Signer: h.Signer, First: h.First, Signed: h.Last}}
	return v
}

func (v *verifier) problem(file string, line, sequence uint64, format string, args ...any) {
	if len(v.report.Problems) < maxProblems {
		v.report.Problems = append(v.report.Problems, &pb.AuditProblem{File: file, Line: line, Sequence: sequence, Message: fmt.Sprintf(format, args...)})
	}
}

func (v *verifier) check(ctx context.Context, files []segment) error {
	// Earlier files have expired, and remain only if a crash interrupted their deletion.
	files = slices.DeleteFunc(slices.Clone(files), func(s segment) bool { return s.first < v.head.First })
	for _, s := range files {
		v.report.Files++
		if s.first > v.previous.sequence+1 {
			v.missingTail(s.first - 1)
		}
		v.file, v.line = s.name(), 0
		err := s.read(v.dir, func(all lines) error {
			return all.forward(func(line []byte) bool {
				v.line++
				return v.checkLine(line) && (v.line%1024 != 0 || ctx.Err() == nil)
			})
		})
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	if v.ignored > 0 {
		v.report.warn("was not checked before %s: damage up to entry %d is ignored", time.Unix(0, v.since).UTC().Format(time.RFC3339Nano), v.ignored)
	}
	switch h := v.head; {
	case v.highest < h.Last:
		v.missingTail(h.Last)
	case v.rewritten:
		v.problem("", 0, h.Last, "entry %d does not match the signed head: it, or an entry before it, was rewritten", h.Last)
	case v.highest > h.Last && h.Closed:
		v.problem(v.file, 0, h.Last+1, "%s not written by the node", entryRange(h.Last+1, v.highest))
	}
	return nil
}

// missingTail reports the entries between the end of a file and the next file or the head.
func (v *verifier) missingTail(last uint64) {
	first := v.previous.sequence + 1
	if next := (segment{first: first}).name(); v.file == "" {
		v.problem(next, 0, first, "%s removed: the file is missing", entryRange(first, last))
	} else {
		v.problem(v.file, 0, first, "%s removed: this file was truncated, or %s is missing", entryRange(first, last), next)
	}
	v.previous.sequence, v.chained = last, false
}

func entryRange(first, last uint64) string {
	if first == last {
		return fmt.Sprintf("entry %d was", first)
	}
	return fmt.Sprintf("entries %d to %d were", first, last)
}

// checkLine returns false if the rest of the file is an unfinished write.
func (v *verifier) checkLine(line []byte) bool {
	at, ok := parseLink(line)
	ok = ok && bytes.IndexByte(line, 0) < 0
	want := v.previous.sequence + 1
	switch {
	case !ok && !v.head.Closed && v.highest >= v.head.Last && (line[len(line)-1] != '\n' || bytes.IndexByte(line, 0) >= 0):
		return false // a write is in progress, or a crash interrupted it
	case !ok:
		v.problem(v.file, v.line, want, "the line in place of entry %d is incomplete or malformed", want)
		v.previous.sequence, v.highest, v.chained = want, max(v.highest, want), false
		return true
	case at.sequence > want:
		v.problem(v.file, v.line, want, "%s removed or moved: entry %d is in this place", entryRange(want, at.sequence-1), at.sequence)
	case at.sequence < want:
		v.problem(v.file, v.line, at.sequence, "entry %d is out of order or duplicated: it follows entry %d", at.sequence, want-1)
	case !v.chained && !v.resume(line):
	case v.sum(&v.previous.hash, line[:len(line)-hashSuffix]) != at.hash:
		v.problem(v.file, v.line, at.sequence, "entry %d was changed: its hash does not match", at.sequence)
	case at.time < v.since:
		v.report.Problems, v.ignored = nil, at.sequence
	}
	if at.sequence == v.head.Last && string(at.hash[:]) != v.head.Hash {
		v.rewritten = true
	}
	v.checkNote(line)
	v.previous, v.chained, v.highest = at, true, max(v.highest, at.sequence)
	v.report.Entries++
	return true
}

// resume takes the previous hash from the note that follows a gap. Without it, the first entry after
// a gap cannot be checked, and its time cannot be trusted.
func (v *verifier) resume(line []byte) bool {
	_, hash, _ := bytes.Cut(line, []byte(continuesFrom))
	return copy(v.previous.hash[:], hash) == len(digest{})
}

// checkNote reports the damage or incomplete shutdown that a node recorded when it opened the log.
func (v *verifier) checkNote(line []byte) {
	if !bytes.Contains(line, []byte(`,"method":"AuditLog/`)) {
		return
	}
	switch e, err := parseEntry(line); {
	case err != nil || nanos(e.GetTime().AsTime()) < v.since:
	case e.GetMethod() == methodDamaged:
		v.problem("", 0, e.GetSequence(), "%s (recorded in entry %d)", e.GetReason(), e.GetSequence())
	case e.GetMethod() == methodRecovered && len(v.report.Warnings) < maxProblems:
		v.report.warn("may be missing entries before entry %d (%s): %s", e.GetSequence(), e.GetTime().AsTime().Format(time.RFC3339), e.GetReason())
	}
}
