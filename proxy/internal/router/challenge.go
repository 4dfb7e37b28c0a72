package router

import (
	"net/http"
	"strings"

	"supercluster/proxy/internal/message"
)

// challengeFirst answers ACME challenges on a listener that has no routes, and passes other requests on.
type challengeFirst struct {
	// responses are the bodies by host and path.
	responses map[string]string
	next      action
}

func withChallenges(responses map[string]string, next action) action {
	if len(responses) == 0 {
		return next
	}
	return challengeFirst{responses, next}
}

func (c challengeFirst) serve(r *message.Request) *message.Response {
	host, _, _ := strings.Cut(r.Authority, ":")
	if body, ok := c.responses[strings.ToLower(host)+r.Path]; ok {
		return r.Reply(http.StatusOK, body)
	}
	return c.next.serve(r)
}
