package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"supercluster/node/devmode"
	"supercluster/test/testutil/wait"
)

// catalogResponse is a response of a region's Consul API.
type catalogResponse struct {
	status int
	header http.Header
	body   string
}

func (r catalogResponse) number(name string) uint64 {
	n, _ := strconv.ParseUint(r.header.Get(name), 10, 64) // 0 fails the comparisons
	return n
}

// askCatalog sends a GET, or a PUT if there is a body. The status is 0 if that fails.
func askCatalog(ctx context.Context, r *devmode.Region, path, body string) catalogResponse {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPut
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+r.Config.Listen.HTTP+path, strings.NewReader(body))
	if err != nil {
		return catalogResponse{body: err.Error()}
	}
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return catalogResponse{body: err.Error()}
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		return catalogResponse{body: err.Error()}
	}
	return catalogResponse{status: res.StatusCode, header: res.Header, body: string(data)}
}

func TestRegions_ConsulIntentionsAreWrittenInTheirHome(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	d, regions := startRegions(t, 2, nil)
	ctx := within(t, 2*time.Minute)
	regions[1].putUntil(ctx, t, "link", "up", "link")
	for _, step := range []struct{ sources, allowed string }{
		{`{"Name": "web", "Action": "allow"}, {"Name": "api", "Action": "deny"}, {"Name": "*", "Action": "deny"}`, "web"},
		{`{"Name": "api", "Action": "allow"}, {"Name": "*", "Action": "deny"}`, "api"},
		{`{"Name": "web", "Action": "deny"}`, "api other"},
	} {
		entry := `{"Kind": "service-intentions", "Name": "db", "Sources": [` + step.sources + `]}`
		if res := askCatalog(ctx, d.All[1], "/v1/config", entry); res.status != http.StatusOK {
			t.Fatalf("%s: got %d %s", entry, res.status, res.body)
		}
		for _, source := range []string{"web", "api", "other"} {
			want := fmt.Sprintf(`"Allowed":%v`, strings.Contains(step.allowed, source))
			for _, r := range d.All {
				wait.For(t, time.Minute, source+" has "+want+" in "+r.Config.Region, func() bool {
					return strings.Contains(askCatalog(ctx, r, "/v1/connect/intentions/check?destination=db&source="+source, "").body, want)
				})
			}
		}
	}
}
