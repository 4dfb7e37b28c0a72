//go:build integration

package haproxy

import (
	"fmt"
	"strings"
	"testing"
)

func TestImport_GrowthIsBounded(t *testing.T) {
	headers, alternatives := web, web+"http-request deny unless"
	for i := range 24 {
		headers += fmt.Sprintf("http-request set-header x-%d 1 if { hdr(y-%[1]d) -m found }\n", i)
		alternatives += fmt.Sprintf(" { hdr(a-%d) -m found } { hdr(b-%[1]d) -m found } ||", i)
	}
	for _, config := range []string{headers, alternatives} {
		if result, _, manual := mustImport(t, config); len(manual) == 0 || len(result.Documents) > 1000 {
			t.Errorf("%d documents and %d manual steps", len(result.Documents), len(manual))
		}
	}
	large := web + strings.Repeat("use_backend web if { path_beg /"+strings.Repeat("a", 50)+" }\n", 125_000)
	if _, err := importText(t, large); err == nil || !strings.Contains(err.Error(), "more than 100000 directives") {
		t.Errorf("a file of %d bytes: %v", len(large), err)
	}
}
