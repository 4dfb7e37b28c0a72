package vault

import (
	"net/http"
	"reflect"
	"testing"

	"supercluster/registry/access"
)

func TestGate_AcceptsReleasedImplementations(t *testing.T) {
	type released interface {
		Authenticate(*http.Request) (access.Principal, error)
		Admit(*http.Request, access.Principal, string, access.Request) error
	}
	if !reflect.TypeFor[released]().Implements(reflect.TypeFor[Gate]()) {
		t.Error("Gate requires a method that it did not have in release 0.3.0")
	}
}
