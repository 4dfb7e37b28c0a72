package wire

import "context"

// ProbeAnswer is what a member answers about another one that is about to begin on an empty data folder. The zero answer: the member is
// new itself, or its region has never seen the node.
type ProbeAnswer struct {
	// Known: the region has seen the node.
	Known bool
	// Unsure: the member can not tell yet, and is to be probed again. Known is then the answer for versions that do not read Unsure.
	Unsure bool
	// Restored: the region was restored from a backup, and has not seen the node since.
	Restored bool
}

// Bits of a welcome without a refusal, in the byte of the refusal's kind, which older versions do not read then.
const (
	probeUnsure   = 1
	probeRestored = 2
)

func (a ProbeAnswer) bits() (b byte) {
	if a.Unsure {
		b |= probeUnsure
	}
	if a.Restored {
		b |= probeRestored
	}
	return b
}

// Probe asks a member whether its region has seen this node.
func (w *Wire) Probe(ctx context.Context, member string) (ProbeAnswer, error) {
	answer, _, err := w.ProbeHistory(ctx, member)
	return answer, err
}

// ProbeHistory is Probe, and also returns the member's history as in Meeting, even if the member
// rejects the probe.
func (w *Wire) ProbeHistory(ctx context.Context, member string) (ProbeAnswer, []byte, error) {
	conn, welcome, err := w.dial(ctx, member, KindProbe)
	if err != nil {
		return ProbeAnswer{}, welcome.told(), err
	}
	conn.Close()
	return welcome.probe, welcome.told(), nil
}

// AnswerProbes sets who answers the probes of other nodes; until then the answer is the zero one.
func (w *Wire) AnswerProbes(answer func(ctx context.Context, node string) ProbeAnswer) {
	w.probes.Store(&answer)
}
