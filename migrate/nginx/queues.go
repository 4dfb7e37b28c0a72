package nginx

import (
	"cmp"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// maxDelay is the longest `delay` of a rate.
const maxDelay = time.Hour

// delay moves the requests that limit_req delays from the burst of a rate to its delay. NGINX counts the
// requests that may wait, whereas a rate has the time that the last of them waits.
func (c *converter) delay(n *node, rate *pb.Rate) {
	if !c.Builtin {
		n.Differs("Requests within the burst are forwarded at once instead of being delayed." + conversion.SuggestBuiltin)
		return
	}
	prompt, err := strconv.ParseUint(cmp.Or(n.option("delay"), "0"), 10, 31)
	if err != nil {
		n.Manual("The delay is not a number, so the whole burst is delayed. Correct it and import again.")
		prompt = 0
	}
	per, requests := rate.GetPer().AsDuration().Milliseconds(), int64(rate.GetRequests())
	waiting := int64(rate.GetBurst()) - 1 - int64(prompt)
	if most := maxDelay.Milliseconds() * requests / per; waiting > most {
		n.Differs("A request waits for at most %v, so %d more requests of the burst are forwarded at once.", maxDelay, waiting-most)
		waiting = most
	}
	if waiting > 0 {
		rate.Burst -= uint32(waiting)
		rate.Delay = durationpb.New(time.Duration((waiting*per+requests-1)/requests) * time.Millisecond)
	}
}

// boundsOf converts the max_conns parameters and the queue of an upstream.
func (c *converter) boundsOf(upstream *node) *pb.Bounds {
	if !c.Builtin {
		return nil
	}
	var limits []conversion.ServerLimit
	for _, n := range activeServers(upstream) {
		most, err := strconv.ParseUint(cmp.Or(n.option("max_conns"), "0"), 10, 31)
		if err != nil {
			n.Manual("max_conns is not a number. Correct it and import again.")
			continue
		}
		limits = append(limits, conversion.ServerLimit{From: n.Directive, Max: uint32(most), Backup: n.has("backup")})
	}
	limit, queue := conversion.PerInstance(limits), upstream.own("queue")
	if limit == 0 {
		if queue != nil {
			queue.Differs("The instances have no limit, so no request waits.")
		}
		return nil
	}
	for _, s := range limits {
		if c.served[upstream] {
			s.From.Differs(conversion.NoteSeparateLimits)
		}
		if s.Backup {
			s.From.Differs("A backup receives requests when the other instances fail, but not when they are full.")
		}
	}
	bounds := &pb.Bounds{PerInstance: &limit}
	if queue != nil {
		addQueue(bounds, queue)
	}
	return bounds
}

func addQueue(bounds *pb.Bounds, n *node) {
	length, err := strconv.ParseUint(n.arg(0), 10, 31)
	timeout, ok := parseTime(cmp.Or(n.option("timeout"), "60s"))
	if err != nil || length == 0 || !ok {
		n.Manual("The length or the timeout is not valid, so no request waits. Correct it and import again.")
		return
	}
	n.Differs("If the queue is full or the timeout ends, the request receives status 503, not 502.")
	bounds.Pending, bounds.QueueTimeout = new(uint32(length)), conversion.QueueTimeout(timeout, n.Directive)
}
