package local

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

// store counts its snapshots that are in use, and answers no proposal.
type store struct {
	Store
	err    error
	pinned int
}

func (s *store) Pin() (state.Reader, func(), error) {
	if s.err != nil {
		return nil, nil, s.err
	}
	s.pinned++
	return state.NewMemory(), func() { s.pinned-- }, nil
}

func (s *store) Propose(ctx context.Context, _ record.Op) (record.Result, error) {
	<-ctx.Done()
	return record.Result{}, ctx.Err()
}

// A snapshot is in use while fn runs and not longer, whatever fn returns.
func TestRead(t *testing.T) {
	wrong := errors.New("wrong")
	for _, tt := range []struct {
		name          string
		pin, fn, want error
		read          bool
	}{
		{"read", nil, nil, nil, true},
		{"fn fails", nil, wrong, wrong, true},
		{"no snapshot", wrong, nil, wrong, false},
	} {
		s, read := &store{err: tt.pin}, false
		err := (&Region{Store: s}).Read(func(state.Reader) error { read = s.pinned == 1; return tt.fn })
		if !errors.Is(err, tt.want) || read != tt.read || s.pinned != 0 {
			t.Errorf("%s: %v, read %v, %d snapshots are still in use", tt.name, err, read, s.pinned)
		}
	}
}

// A proposal and a pause last as long as they may, and end with their context.
func TestWaits(t *testing.T) {
	for _, tt := range []struct {
		name string
		wait func(ctx context.Context) bool
		ends time.Duration // of the context
		done bool
		want time.Duration
	}{
		{"proposal", propose, time.Hour, false, proposeWithin},
		{"proposal of a caller in a hurry", propose, time.Second, false, time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), tt.ends)
				defer cancel()
				began := time.Now()
				if done := tt.wait(ctx); done != tt.done || time.Since(began) != tt.want {
					t.Errorf("%v after %v, want %v after %v", done, time.Since(began), tt.done, tt.want)
				}
			})
		})
	}
}

func propose(ctx context.Context) bool {
	_, err := (&Region{Store: &store{}}).Propose(ctx, record.Op{})
	return err == nil
}

// Only fields that are zero get their default.
func TestTuning(t *testing.T) {
	var filled Tuning
	filled.Fill()
	want := Tuning{4 << 20, time.Second, 2 * time.Second, 200 * time.Millisecond, 3 * time.Second, 30 * time.Second, 1_000_000, 1 << 30}
	if filled != want {
		t.Errorf("the defaults are %+v", filled)
	}
	own := Tuning{1, 2, 3, 4, 5, 6, 7, 8}
	if own.Fill(); own != (Tuning{1, 2, 3, 4, 5, 6, 7, 8}) {
		t.Errorf("what was set became %+v", own)
	}
}

func TestTooLate(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want bool
	}{
		{nil, false}, {fault.New(fault.Conflict, "changed"), true}, {fault.New(fault.Unavailable, "no leader"), false}, {errors.New("other"), false},
	} {
		if got := TooLate(tt.err); got != tt.want {
			t.Errorf("%v is too late: %v", tt.err, got)
		}
	}
}

// Equal messages have equal bytes, however their maps were filled.
func TestEncode(t *testing.T) {
	var first []byte
	for range 20 {
		m := &pb.Instance{Metadata: map[string]string{"a": "1", "b": "2", "c": "3", "d": "4", "e": "5"}}
		b, err := Encode(m)
		if err != nil || first != nil && !bytes.Equal(b, first) {
			t.Fatalf("%x after %x, %v", b, first, err)
		}
		first = b
	}
}
