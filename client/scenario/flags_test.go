//go:build integration

package scenario

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
)

// evaluation is the result of a flag, from a driver or from the server.
type evaluation struct {
	Value   any    `json:"value"`
	Variant string `json:"variant"`
	Reason  string `json:"reason"`
}

func (d *driver) checkFlag(name string, attributes object, fallback any, want evaluation) error {
	var got evaluation
	if err := d.call(object{"op": "flag", "name": name, "context": attributes, "fallback": fallback}, &got); err != nil {
		return err
	}
	if encode(got) != encode(want) {
		return fmt.Errorf("flag %s for %s is %s, want %s", name, encode(attributes), encode(got), encode(want))
	}
	return nil
}

// evaluates waits until a flag has the given result in every driver.
func (f fleet) evaluates(t *testing.T, name string, attributes object, fallback any, want evaluation) {
	t.Helper()
	f.eventually(t, func(d *driver) error { return d.checkFlag(name, attributes, fallback, want) })
}

// ofrep asks a server to evaluate a flag, with the token of the clients, which selects the tenant.
func (r *region) ofrep(t *testing.T, web *http.Client, name string, attributes object) evaluation {
	t.Helper()
	token, err := os.ReadFile(r.tokenFile)
	must(t, err)
	url := r.addresses(false)[0] + "/ofrep/v1/evaluate/flags/" + name
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(encode(object{"context": attributes})))
	must(t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	response, err := web.Do(request)
	must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", url, response.Status)
	}
	var result evaluation
	must(t, json.NewDecoder(response.Body).Decode(&result))
	return result
}

const themeFlag = `
kind: flag
name: theme
variants: {old: grey, new: blue, staff: gold, legacy: plain}
default_variant: old
rules:
  - {when: [{attribute: user.email, ends_with: ["@example.org"]}], variant: staff}
  - {when: [{attribute: version, version_less_than: 1.10.0}], variant: legacy}
  - when: [{attribute: age, at_least: 18}]
    split: [{variant: new, percent: 33.33}, {variant: old, percent: 66.67}]
`

func (s *suite) flags(t *testing.T) {
	const checkout = `{kind: flag, name: checkout, variants: {"on": true, "off": false}, default_variant: %q, disabled: %t}`
	nobody := object{}
	s.clients.evaluates(t, "checkout", nobody, true, evaluation{true, "", "ERROR"})
	s.apply(t, fmt.Sprintf(checkout, "off", false))
	s.clients.evaluates(t, "checkout", nobody, true, evaluation{false, "off", "STATIC"})
	s.clients.evaluates(t, "checkout", nobody, "text", evaluation{"text", "", "ERROR"})
	s.apply(t, fmt.Sprintf(checkout, "on", true))
	s.clients.evaluates(t, "checkout", nobody, false, evaluation{true, "on", "DISABLED"})
	s.cli(t, "", "delete", "flag", "checkout", "-t", tenant)
	s.clients.evaluates(t, "checkout", nobody, false, evaluation{false, "", "ERROR"})

	s.apply(t, themeFlag)
	s.clients.evaluates(t, "theme", nobody, "", evaluation{"grey", "old", "DEFAULT"})
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: s.tls}, Timeout: patience}
	defer web.CloseIdleConnections()
	outcomes := map[evaluation]bool{}
	for i := range 100 {
		attributes := object{
			"targetingKey": fmt.Sprint("üser-", i), "age": 10 + i%40, "version": fmt.Sprintf("1.%d.0", 9+i%7),
			"user": object{"email": []string{"a@example.org", "b@example.com", "c@example.net"}[i%3]},
		}
		want := s.ofrep(t, web, "theme", attributes)
		outcomes[want] = true
		s.clients.each(t, func(d *driver) error { return d.checkFlag("theme", attributes, "", want) })
	}
	if len(outcomes) != 5 {
		t.Errorf("the contexts must cover both rules, both shares and the default, but have the results %v", outcomes)
	}
}

func (s *suite) overrides(t *testing.T) {
	marked := func(want string) {
		t.Helper()
		s.clients.eventually(t, func(d *driver) error {
			var names []string
			if err := d.call(object{"op": "overrides"}, &names); err != nil || strings.Join(names, ",") == want {
				return err
			}
			return fmt.Errorf("the overrides are %q, want %q", names, want)
		})
	}
	s.cli(t, "", "flag", "set", "search", "on", "-t", tenant)
	s.clients.evaluates(t, "search", object{}, false, evaluation{true, "on", "STATIC"})
	s.cli(t, "", "flag", "set", "search", "off", "--override", "1h", "-t", tenant)
	s.clients.evaluates(t, "search", object{}, true, evaluation{false, "off", "STATIC"})
	marked("search")
	s.cli(t, "", "override", "delete", "flag", "search", "-t", tenant)
	s.clients.evaluates(t, "search", object{}, false, evaluation{true, "on", "STATIC"})
	marked("")
}
