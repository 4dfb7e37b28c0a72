package server

import (
	"cmp"
	"fmt"
	"strings"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
)

// withAlternatives makes the denial by a rule with three alternatives name all of them. Otherwise it
// would suggest granting the first, which is the widest and may not be the one that the request needs.
func withAlternatives(err error, caller *core.Caller, r *core.Rule) error {
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.Denied || r.AlsoVerb == "" {
		return err
	}
	all := fmt.Sprintf("%s %s, %s %s or %s, depending on the target", r.AlsoVerb, r.AlsoKind.Name(), r.OrVerb, cmp.Or(r.OrKind, r.Kind).Name(), r.Verb)
	named := *e
	named.Message = strings.Replace(e.Message, r.Request(&caller.Principal).String(), all, 1)
	return &named
}
