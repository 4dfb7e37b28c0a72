package acl

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/filter"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/lazy"
)

// maxBindingRules limits the rules of one method, which each login evaluates and one transaction deletes.
const maxBindingRules = 512

// The types of what a rule binds.
const (
	bindService  = "service"
	bindNode     = "node"
	bindRole     = "role"
	bindPolicy   = "policy"
	bindTemplate = "templated-policy"
)

var variable = lazy.Regexp(`\$\{[^}]*\}`)

type bindingRule struct {
	named
	AuthMethod, Selector, BindType, BindName string
	BindVars                                 *templateVariables `json:",omitempty"`
}

// jwtFields and accountFields are what a selector can test.
type jwtFields struct {
	Values map[string]string   `bexpr:"value"`
	Lists  map[string][]string `bexpr:"list"`
}

type accountFields struct {
	Account struct {
		Namespace string `bexpr:"namespace"`
		Name      string `bexpr:"name"`
		UID       string `bexpr:"uid"`
	} `bexpr:"serviceaccount"`
}

// subject is who has logged in: its fields for selectors, and its variables for names.
type subject struct {
	fields    any
	variables map[string]string
}

func subjectOfAccount(account logins.Account) subject {
	var f accountFields
	f.Account.Namespace, f.Account.Name, f.Account.UID = account.Namespace, account.Name, account.UID
	return subject{f, map[string]string{"serviceaccount.namespace": account.Namespace, "serviceaccount.name": account.Name, "serviceaccount.uid": account.UID}}
}

// sampleSubject returns a subject that has all variables of a method.
func sampleSubject(m *method) (subject, error) {
	if m.Type == typeKubernetes {
		return subjectOfAccount(logins.Account{Namespace: "x", Name: "x", UID: "x"}), nil
	}
	c, s := &jwtConfig{}, subject{jwtFields{}, map[string]string{}}
	err := m.config(c)
	for _, name := range c.ClaimMappings {
		s.variables["value."+name] = "x"
	}
	return s, err
}

func (s subject) matches(selector string) (bool, error) {
	if selector == "" {
		return true, nil
	}
	f, err := filter.Compile(selector, reflect.TypeOf(s.fields))
	if err != nil {
		return false, invalid("invalid Binding Rule: Selector is invalid: %v", err)
	}
	return f.Matches(s.fields), nil
}

// interpolate replaces the variables in a text with their values in lowercase.
func (s subject) interpolate(text string) (result string, err error) {
	result = variable().ReplaceAllStringFunc(text, func(reference string) string {
		value, known := s.variables[strings.TrimSpace(reference[2:len(reference)-1])]
		if !known {
			err = invalid("invalid Binding Rule: the auth method has no variable %.64s", reference)
		}
		return strings.ToLower(value)
	})
	return result, err
}

// bind adds what a rule gives a subject in a region to some links. A role or policy that does not exist is skipped.
func (b *bindingRule) bind(realm *logins.Realm, s subject, region string, to *links) error {
	name, err := s.interpolate(b.BindName)
	if err != nil {
		return err
	}
	var own identities
	switch b.BindType {
	case bindRole, bindPolicy:
		f, list, form := roles, &to.Roles, roleName
		if b.BindType == bindPolicy {
			f, list, form = policies, &to.Policies, policyName
		}
		if !form().MatchString(name) {
			return invalid("invalid Binding Rule: %.64q is not the name of a %s", name, f)
		}
		if id := f.idOf(realm, name); id != "" {
			*list = append(*list, link{ID: id})
		}
	case bindService:
		own.ServiceIdentities = []serviceIdentity{{ServiceName: name}}
	case bindNode:
		own.NodeIdentities = []nodeIdentity{{name, region}}
	case bindTemplate:
		own.TemplatedPolicies = []templatedPolicy{{TemplateName: name}}
		if b.BindVars != nil {
			name, err = s.interpolate(b.BindVars.Name)
			own.TemplatedPolicies[0].TemplateVariables = &templateVariables{name}
		}
	default:
		return invalid("invalid Binding Rule: BindType must be service, node, role, policy or templated-policy")
	}
	for _, t := range own.templates() {
		if slices.ContainsFunc(to.templates(), func(other templatedPolicy) bool { return reflect.DeepEqual(t, other) }) {
			return err
		}
		err = cmp.Or(err, t.validate())
	}
	to.ServiceIdentities, to.NodeIdentities = append(to.ServiceIdentities, own.ServiceIdentities...), append(to.NodeIdentities, own.NodeIdentities...)
	to.TemplatedPolicies = append(to.TemplatedPolicies, own.TemplatedPolicies...)
	return err
}

func rulesOfMethod(realm *logins.Realm, name string) ([]*bindingRule, error) {
	all, err := loadAll[bindingRule](realm, bindingRules)
	return slices.DeleteFunc(all, func(b *bindingRule) bool { return !strings.EqualFold(b.AuthMethod, name) }), err
}

func (a *api) prepareBindingRule(r *endpoint.Request, realm *logins.Realm, b, old *bindingRule) error {
	if err := requireManagement(r, "a binding rule"); err != nil {
		return err
	}
	if old != nil {
		if b.AuthMethod = cmp.Or(b.AuthMethod, old.AuthMethod); b.AuthMethod != old.AuthMethod {
			return invalid("the AuthMethod field of a Binding Rule is immutable")
		}
	}
	m, err := load[method](realm, methods, b.AuthMethod)
	if m == nil {
		return cmp.Or(err, invalid("cannot find auth method with name %.128q", b.AuthMethod))
	}
	switch others, err := rulesOfMethod(realm, m.Name); {
	case err != nil:
		return err
	case old == nil && len(others) >= maxBindingRules:
		return invalid("An auth method can have at most %d binding rules", maxBindingRules)
	case b.Name != "", b.BindType != bindTemplate && b.BindVars.name() != "":
		return invalid("invalid Binding Rule: it cannot have a Name, and BindVars require the BindType templated-policy")
	}
	s, err := sampleSubject(m)
	if err == nil {
		_, err = s.matches(b.Selector)
	}
	return cmp.Or(err, b.bind(realm, s, a.Views.View().Region(), &links{}))
}

func (a *api) showBindingRule(r *endpoint.Request, _ *logins.Realm, b *bindingRule, listed bool) any {
	if name := r.Query.Get("authmethod"); listed && name != "" && !strings.EqualFold(name, b.AuthMethod) {
		return nil
	}
	return b
}
