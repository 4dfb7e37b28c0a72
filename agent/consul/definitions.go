package consul

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"supercluster/agent/consul/checks"
	"supercluster/agent/consul/files"
	"supercluster/agent/consul/local"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/registry/consulname"
)

// definitions are the validated services and checks of the files.
type definitions struct {
	agent    *Agent
	files    *files.Config
	scripts  bool
	services []local.Service
	checks   []local.Check
	problems []string
	// sources has the file and line of each definition, by its kind and ID.
	sources map[string]string
}

// define validates the definitions of the files. The error lists all problems. Sidecar services do not get
// the ports of registered services.
func (a *Agent) define(from *settings, registered []*wire.Service) (*definitions, error) {
	f := from.files
	d := &definitions{agent: a, files: f, scripts: *from.LocalScriptChecks, sources: map[string]string{}}
	from.sources = d.sources
	for _, s := range f.Services {
		err := agentapi.Normalize(s.Definition)
		var sidecar *wire.ServiceDefinition
		if err == nil {
			sidecar, err = agentapi.Sidecar(s.Definition, registered)
		}
		if d.fails(s.Source, err) {
			continue
		}
		if d.addService(s.Source, s.Definition); sidecar != nil {
			registered = append(slices.Clip(registered), d.addService(s.Source, sidecar))
		}
	}
	for _, c := range f.Checks {
		c.Definition.Name = cmp.Or(c.Definition.Name, c.Definition.ID, c.Definition.CheckID)
		if d.fails(c.Source, agentapi.NormalizeCheck(c.Definition)) {
			continue
		}
		d.addCheck(c.Source, c.Definition, "")
	}
	if len(d.problems) > 0 {
		return nil, fault.List(fault.Invalid, d.problems)
	}
	return d, nil
}

func (d *definitions) fails(source string, err error) bool {
	if err != nil {
		d.problems = append(d.problems, source+": "+err.Error())
	}
	return err != nil
}

// origin returns the origin of a definition with a token, which can be empty.
func (d *definitions) origin(token string) local.Origin {
	token = cmp.Or(token, d.files.RegistrationToken)
	return local.Origin{File: true, Credential: upstream.Credential{Token: token, Own: token == ""}}
}

// claim records a definition. As in Consul, it replaces an earlier one with the same ID.
func (d *definitions) claim(source, kind, id, partition, namespace string) {
	if earlier := d.sources[kind+" "+id]; earlier != "" {
		d.files.Warnings = append(d.files.Warnings, fmt.Sprintf("%s: replaces the %s %q of %s; give each its own id", source, kind, id, earlier))
	}
	d.sources[kind+" "+id] = source
	ns := d.agent.namespace()
	ns.Tenant, ns.Namespace = cmp.Or(partition, ns.Tenant), cmp.Or(namespace, ns.Namespace)
	d.fails(source, d.agent.checkNamespace(ns))
}

func (d *definitions) addService(source string, s *wire.ServiceDefinition) *wire.Service {
	d.claim(source, "service", s.ID, s.Partition, s.Namespace)
	service, _ := local.Split(s, d.origin(s.Token))
	for _, other := range d.services {
		if a, b := other.Service.Service, s.Name; !strings.EqualFold(a, b) && consulname.Service(a) == consulname.Service(b) {
			d.fails(source, fmt.Errorf("the service name %q has the same DNS label as %q in %s", b, a, d.sources["service "+other.Service.ID]))
			break
		}
	}
	d.services = append(d.services, service)
	d.checks = slices.DeleteFunc(d.checks, func(c local.Check) bool { return c.Definition.ServiceID == s.ID })
	for _, c := range s.Checks {
		d.addCheck(source, c, s.Token)
	}
	return service.Service
}

func (d *definitions) addCheck(source string, c *wire.CheckDefinition, serviceToken string) {
	d.claim(source, "check", c.ID, c.Partition, c.Namespace)
	check := local.Check{Definition: c, Source: source, Origin: d.origin(cmp.Or(c.Token, serviceToken))}
	if len(checks.Command(c)) > 0 && !d.scripts {
		d.fails(source, fmt.Errorf("check %q is a script, but scripts are disabled; set enable_local_script_checks = true in a file, or specify --enable-local-script-checks", c.ID))
	}
	_, err := d.agent.runner(check)
	d.fails(source, err)
	d.checks = append(d.checks, check)
}
