package operator

import (
	"errors"
	"testing"
	"time"
)

func TestTraffic(t *testing.T) {
	var (
		stop, cut          = Action{Verb: Stop, Region: "eu"}, Action{Verb: CutOneWay, Region: "us"}
		fails              = func(region string) Action { return Action{Verb: FailInstance, Region: region} }
		eu, us, ap         = fails("eu"), fails("us"), fails("ap")
		failed             = []Response{{Err: errors.New("status 500")}}
		refused, forwarded = Response{Guard: "db", Refused: true}, Response{Guard: "db", Forwarded: true}
	)
	for name, tt := range map[string]struct {
		actions   []Action // a minute apart
		after     time.Duration
		responses []Response
		want      Rule
	}{
		"only servers fail":              {[]Action{stop}, time.Second, failed, ServesRequests},
		"an instance has just failed":    {[]Action{stop, eu}, RecoveryTime, failed, ""},
		"frozen health is preferred":     {[]Action{us, stop, eu}, judgeTime, failed, ServesRequests},
		"frozen health is never used":    {[]Action{us, ap, stop}, time.Second, failed, ServesRequests},
		"no instance works":              {[]Action{eu, us, ap}, judgeTime, failed, ""},
		"an island cannot know":          {[]Action{us, cut, eu}, judgeTime, failed, ""},
		"a relay knows":                  {[]Action{us, ap, {Verb: CutOneWay, Region: "us", Peer: "eu"}}, judgeTime, failed, ServesRequests},
		"wrong health has just returned": {[]Action{stop, eu, {Verb: Recover, Region: "eu"}}, time.Second, failed, ""},
		"a deny is on its way":           {[]Action{stop}, time.Second, []Response{forwarded, refused}, ""},
		"a deny does not arrive":         {[]Action{stop}, judgeTime, []Response{forwarded}, EnforcesDenies},
		"a deny opens":                   {[]Action{stop}, time.Second, []Response{refused, forwarded}, EnforcesDenies},
	} {
		judge, now, got := newTraffic(healthyModel(t)), time.Unix(0, 0), Rule("")
		for _, a := range tt.actions {
			now = now.Add(time.Minute)
			judge.apply(a, now)
		}
		now = now.Add(tt.after)
		for _, r := range tt.responses {
			r.Client, r.Region, r.Sent = "edge", "us", now
			if f := judge.check([]Response{r}, now); f != nil {
				got = f.Rule
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
