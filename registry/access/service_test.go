package access

import (
	"reflect"
	"testing"
)

func TestServiceRules_SharesEqualParts(t *testing.T) {
	for _, service := range []string{"web", "service:web", "web*", Wildcard, ""} {
		if got, want := ServiceRules(service), compileService(service); !reflect.DeepEqual(got, want) {
			t.Errorf("the rules of %q are %+v, want %+v", service, got, want)
		}
	}
	distinct := map[*names]bool{}
	for _, n := range ServiceRules("web").table {
		distinct[n] = true
	}
	if len(distinct) != 4 {
		t.Errorf("the rules have %d sets of names, want 4", len(distinct))
	}
}
