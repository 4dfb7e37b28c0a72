package leading

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/internal/base/fault"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestWhile_EndsEachTermBeforeTheNext(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	changed := make(chan struct{})
	close(changed)
	roles := []bool{true, false, true}
	var events []string
	While(ctx, func() (bool, <-chan struct{}) {
		leads := roles[0]
		if events, roles = append(events, "role"), roles[1:]; len(roles) == 0 {
			stop()
		}
		return leads, changed
	}, func(term context.Context) {
		<-term.Done()
		events = append(events, "term")
	})
	if want := []string{"role", "term", "role", "role", "term"}; !slices.Equal(events, want) {
		t.Errorf("the events are %q, want %q", events, want)
	}
}

// shouting is a region, named after its leader, that answers call 7 of method 3.
type shouting string

func (s shouting) Leader() string { return string(s) }

func (shouting) Call(ctx context.Context, _ string, method uint8, payload []byte) ([]byte, error) {
	if method != 3 || payload[0] != 7 {
		return nil, fault.New(fault.Unsupported, "unknown call")
	}
	return Answer(ctx, payload[1:], &wrapperspb.StringValue{}, func(_ context.Context, req *wrapperspb.StringValue) (*wrapperspb.StringValue, error) {
		return wrapperspb.String(strings.ToUpper(req.GetValue())), nil
	})
}

func TestCaller_AsksTheLeader(t *testing.T) {
	resp := &wrapperspb.StringValue{}
	if err := (Caller{shouting("n1"), 3, ""}).Ask(t.Context(), time.Hour, 7, wrapperspb.String("a"), resp); err != nil || resp.GetValue() != "A" {
		t.Errorf("the response is %v, %v", resp, err)
	}
	err := Caller{shouting(""), 3, "nothing runs"}.Ask(t.Context(), time.Hour, 7, resp, resp)
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "no leader, so nothing runs") {
		t.Errorf("without a leader: %v", err)
	}
}
