package agentapi

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"strconv"

	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
)

func invalid(format string, args ...any) error {
	return endpoint.Errorf(http.StatusBadRequest, format, args...)
}

// Normalize validates a service definition and fills in its defaults. It moves Check to the start of Checks,
// and gives each check an ID, a name and the ID of the service. Sidecar expands the sidecar service.
func Normalize(d *wire.ServiceDefinition) error {
	if d.Name == "" {
		return invalid("Missing service name")
	}
	if IsAnyAddress(d.Address) {
		return invalid("Invalid service address")
	}
	d.ID = cmp.Or(d.ID, d.Name)
	if err := ValidateWeights(d.Weights); err != nil {
		return invalid("Invalid Weights: %v", err)
	}
	if err := ValidateMeta(d.Meta, d.Kind != ""); err != nil {
		return invalid("Invalid Service Meta: %v", err)
	}
	if d.Proxy != nil {
		if err := d.Proxy.Normalize(); err != nil {
			return invalid("Request decode failed: %v", err)
		}
		for i := range d.Proxy.Upstreams {
			d.Proxy.Upstreams[i].DestinationType = cmp.Or(d.Proxy.Upstreams[i].DestinationType, "service")
		}
	}
	if err := errors.Join(ValidateService(convert.Defined(d)), validateSidecar(d), validateTaggedAddresses(d.TaggedAddresses)); err != nil {
		return invalid("Validation failed: %v", err)
	}
	if d.Weights == nil {
		d.Weights = &wire.Weights{Passing: 1, Warning: 1}
	}
	if tagged := convert.IPAddresses(d.Address, d.Port); tagged != nil {
		maps.Copy(tagged, d.TaggedAddresses)
		d.TaggedAddresses = tagged
	}
	return normalizeChecks(d)
}

func isEmpty(c *wire.CheckDefinition) bool { return c == nil || reflect.ValueOf(c).Elem().IsZero() }

func normalizeChecks(d *wire.ServiceDefinition) error {
	var checks []*wire.CheckDefinition
	if !isEmpty(d.Check) {
		checks = append(checks, d.Check)
	}
	for _, c := range d.Checks {
		if c != nil {
			checks = append(checks, c)
		}
	}
	d.Check, d.Checks = nil, nil
	position := make(map[string]int, len(checks))
	for i, c := range checks {
		if err := validateProbe(c); err != nil {
			return invalid("Invalid check: %v", err)
		}
		if c.Status != "" && !IsStatus(c.Status) {
			return invalid("Status for checks must 'passing', 'warning', 'critical'")
		}
		id := "service:" + d.ID
		if len(checks) > 1 {
			id += ":" + strconv.Itoa(i+1)
		}
		id = cmp.Or(c.CheckID, c.ID, id)
		if err := validateCheckID(id); err != nil {
			return err
		}
		c.ID, c.CheckID, c.ServiceID, c.Name = id, id, d.ID, cmp.Or(c.Name, convert.DefaultCheckName(d.Name))
		if at, repeated := position[id]; repeated { // the last one wins, as in Consul
			d.Checks[at] = c
			continue
		}
		position[id] = len(d.Checks)
		d.Checks = append(d.Checks, c)
	}
	return nil
}

// NormalizeCheck validates the definition of a single check, and sets both ID and CheckID.
func NormalizeCheck(c *wire.CheckDefinition) error {
	if c.Name == "" {
		return invalid("Missing check name")
	}
	if c.Status != "" && !IsStatus(c.Status) {
		return invalid("Bad check status")
	}
	if err := validateProbe(c); err != nil {
		return invalid("Invalid check: %v", err)
	}
	c.ID = cmp.Or(c.ID, c.CheckID, c.Name)
	c.CheckID = c.ID
	return validateCheckID(c.ID)
}
