package vault

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestCopyMethod_RolesNeedTheConfiguration(t *testing.T) {
	// serve responds with the data of some requests, or with a status. It accepts other writes.
	serve := func(replies map[string]any) *url.URL {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			reply := replies[r.Method+" "+strings.Trim(strings.TrimPrefix(r.URL.Path, "/v1"), "/")]
			status, _ := reply.(int)
			data, _ := reply.(string)
			warning, _ := reply.([]byte)
			if data == "" && r.Method == http.MethodGet {
				status = cmp.Or(status, http.StatusNotFound)
			}
			w.WriteHeader(cmp.Or(status, http.StatusOK))
			_, _ = fmt.Fprintf(w, `{"data":%s,"warnings":[%q]}`, cmp.Or(data, "null"), warning)
		}))
		t.Cleanup(s.Close)
		return &url.URL{Scheme: "http", Host: s.Listener.Addr().String()}
	}
	const config = `{"bound_issuer":"a"}`
	for name, test := range map[string]struct {
		inVault, here, written any
		copied                 bool
	}{
		"copied":       {inVault: config, copied: true},
		"unconfigured": {copied: true},
		"rejected":     {inVault: config, written: http.StatusBadRequest},
		"unreadable":   {inVault: http.StatusBadRequest, here: config},
		"only here":    {here: config},
		"ignored":      {inVault: config, written: []byte("Endpoint ignored these unrecognized parameters")},
	} {
		from := serve(map[string]any{"GET auth/m/config": test.inVault, "GET auth/m/role": `{"keys":["r"]}`, "GET auth/m/role/r": `{"role_type":"jwt"}`})
		source, err := NewSource(Settings{Address: from.String(), Token: "t"})
		if err != nil {
			t.Fatal(err)
		}
		states := map[string]string{}
		copies := func(here any) bool {
			to := serve(map[string]any{"GET auth/m/config": here, "PUT auth/m/config": test.written})
			// This Vault has no entities, groups or policies to compare.
			options := Options{Logins: &Listener{URL: to, Client: http.DefaultClient}, Force: true}
			l := &loginImporter{
				importer: &importer{Options: options, source: source, report: &Report{}},
				states:   states, save: func(context.Context, string, string) error { return nil },
			}
			delete(states, "sys/auth/m") // the listener does not list the method
			m, err := l.readMethod(t.Context(), "m", settings{"type": []byte(`"jwt"`), "config": []byte("{}")}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if err := l.copyMethod(t.Context(), m); err != nil {
				t.Fatal(err)
			}
			last := l.report.Items[len(l.report.Items)-1]
			return last.Source == "auth/m/role/r" && last.Result == Copied
		}
		if got := copies(test.here); got != test.copied {
			t.Errorf("%s: the role was copied: %v", name, got)
		}
		if name == "ignored" && copies(config) {
			t.Errorf("%s: the second import has copied the role", name)
		}
	}
}
