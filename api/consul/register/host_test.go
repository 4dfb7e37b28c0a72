package register

import "testing"

func TestLoopbackInACheckMeansTheHostOfTheService(t *testing.T) {
	for _, tc := range []struct {
		target, server, service string
		want                    bool
	}{
		{"localhost", "192.0.2.1", "192.0.2.9", true},
		{"127.0.0.2", "sc1.example.org", "web.example.org", true},
		{"::1", "192.0.2.1", "192.0.2.1", true},
		{"localhost", "127.0.0.1", "192.0.2.9", false},
		{"127.0.0.2", "192.0.2.1", "127.0.0.1", false},
		{"192.0.2.8", "192.0.2.1", "192.0.2.9", false},
		{"", "192.0.2.1", "192.0.2.9", false},
	} {
		if got := meansOwnHost(tc.target, tc.server, tc.service); got != tc.want {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}
