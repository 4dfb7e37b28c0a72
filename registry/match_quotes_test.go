package registry

import (
	"strings"
	"testing"
)

func TestHost_TypographicQuotesAreNotPunycode(t *testing.T) {
	for _, quoted := range []string{"“shop.example”", "‘shop.example’", "«shop.example»"} {
		if err := host("hosts[0]", plainHost(quoted)); err == nil || !strings.Contains(err.Error(), "quotation marks") {
			t.Errorf("%s: %v", quoted, err)
		}
	}
}
