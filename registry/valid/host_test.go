package valid

import (
	"strings"
	"testing"
)

func TestHost_TypographicQuotesAreNotPunycode(t *testing.T) {
	for _, quoted := range []string{"“shop.example”", "‘shop.example’", "«shop.example»"} {
		if err := Host("hosts[0]", CanonicalHost(quoted)); err == nil || !strings.Contains(err.Error(), "quotation marks") {
			t.Errorf("%s: %v", quoted, err)
		}
	}
}
