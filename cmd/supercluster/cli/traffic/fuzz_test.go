package traffic

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
)

// Each user of an accepted file becomes a distinct consumer that can be sent to a server.
func FuzzHtpasswd(f *testing.F) {
	f.Add("# users\r\nAlice.B:$2y$05$" + strings.Repeat("a", 53) + ":comment\r\n\nbob:$apr1$saltsalt$" + strings.Repeat("a", 21) + "1\n")
	f.Add("carol:{SHA}YQ==\n:\n")
	f.Fuzz(func(t *testing.T, text string) {
		users, err := parseHtpasswd("users", text)
		if err != nil && !fault.Is(err, fault.Invalid) || err == nil && len(users) == 0 {
			t.Fatalf("got %d users and the error %v", len(users), err)
		}
		seen := map[string]bool{}
		for _, u := range users {
			if _, err := proto.Marshal(u); err != nil || seen[u.GetName()] || !strings.Contains(text, u.GetUsername()+":"+u.GetPasswordHash()) {
				t.Errorf("got %v: %v", u, err)
			}
			seen[u.GetName()] = true
		}
	})
}
