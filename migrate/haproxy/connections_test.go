package haproxy

import (
	"regexp"
	"strings"
	"testing"
)

func TestImport_Connections(t *testing.T) {
	const (
		adjust = "global\n h1-case-adjust soapaction SOAPAction\n"
		site   = "defaults\n mode http\nfrontend f\n bind :80\n default_backend b\n FRONT\nbackend b\n server a a:1\n "
	)
	fields := regexp.MustCompile(`(?m)^kind: (gateway|service)|\b(keep_header_case|idle_timeout): \w+|upgrades`)
	for _, c := range []struct {
		global, front, back, want string
		builtin                   bool
	}{
		{"", "", "", "gateway service", false},
		{"", "", "", "gateway upgrades service", true},
		{"", "", "timeout tunnel 1h", "gateway upgrades service", false},
		{"", "", "server b b:1 pool-purge-delay 30s\n server c c:1 pool-purge-delay 9s", "gateway service idle_timeout: 9s", false},
		{"", "", adjustRequests, "gateway service", false},
		{adjust, "", adjustRequests, "gateway keep_header_case: true service", false},
		{adjust, adjustResponses, "", "gateway service keep_header_case: true", false},
	} {
		config := c.global + strings.Replace(site, "FRONT", c.front, 1) + c.back
		_, yaml, manual := mustImport(t, config)
		if c.builtin {
			_, yaml, manual = mustImport(t, config, forBuiltin)
		}
		if got := strings.ReplaceAll(strings.Join(fields.FindAllString(yaml, -1), " "), "kind: ", ""); got != c.want || len(manual) > 0 {
			t.Errorf("%s\ngot %q and the manual steps %v, want %q", config, got, manual, c.want)
		}
	}
}

func TestImport_BlockedUpgrades(t *testing.T) {
	const site = "defaults d\n mode http\n #0\nfrontend f from d\n bind :80\n #1\n default_backend b\n" +
		"defaults\n mode http\nbackend b\n timeout tunnel 1h\n #2\n server a a:1\n"
	for rule, want := range map[string]struct{ tunnels, manual bool }{
		"del-header Upgrade":    {false, true},
		"del-header Connection": {false, true},
		"del-header Upgrade unless { hdr(Upgrade) -i websocket }": {false, false},
		"del-header Upgrade if { hdr(Upgrade) -i tcp }":           {false, false},
		"del-header Upgrade if { path_beg /a }":                   {false, true},
		"del-header Upgrade if { rand(2) eq 0 }":                  {false, true},
		"del-header Upgrade if FALSE":                             {true, false},
		"set-header Upgrade websocket":                            {false, false},
		"set-header Upgrade %[req.hdr(Upgrade)]":                  {true, false},
		"set-header Connection close":                             {false, true},
		"set-header Connection Upgrade":                           {true, false},
		"replace-header Upgrade .* none":                          {false, true},
		"replace-value Upgrade ^tcp$ none":                        {false, false},
	} {
		for _, place := range []string{"#0", "#1", "#2"} {
			_, yaml, manual := mustImport(t, strings.Replace(site, place, "http-request "+rule, 1), forBuiltin)
			if strings.Contains(yaml, "upgrades:") != want.tunnels || len(manual) > 0 != want.manual {
				t.Errorf("%s at %s: got the manual steps %v, want %+v\n%s", rule, place, manual, want, yaml)
			}
		}
	}
}
