package files

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/go-sockaddr/template"
	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
)

func isTemplate(text string) bool { return strings.Contains(text, "{{") }

// expand returns the addresses that a go-sockaddr template yields on this host. Any other text is
// one address.
func expand(text string) ([]string, error) {
	if !isTemplate(text) {
		return []string{text}, nil
	}
	result, err := template.Parse(text)
	return strings.Fields(result), err
}

// expandOne is expand for a setting that takes exactly one address.
func expandOne(text string) (string, error) {
	addresses, err := expand(text)
	if err != nil || !isTemplate(text) {
		return text, err
	}
	if len(addresses) == 1 {
		if _, err := netip.ParseAddr(addresses[0]); err == nil {
			return addresses[0], nil
		}
	}
	return "", fmt.Errorf("the template must yield one IP address, but yields %q on this host", addresses)
}

// Address evaluates Advertise or Bind. Read does not, so that an overridden template cannot fail.
func (c *Config) Address(setting string) (string, error) {
	address, err := expandOne(setting)
	if err != nil {
		return "", fault.New(fault.Invalid, "%s: %v", c.templates[setting], err).WithHint("correct the template, or specify --advertise")
	}
	return address, nil
}

// listeners reads the addresses to listen on. It omits those that are not IP addresses, such as Unix sockets.
func (r *reader) listeners(n *yaml.Node, name string, to *string) {
	var text string
	r.decode(n, name, &text)
	expanded, err := expand(text)
	given := strings.Fields(strings.Join(expanded, " "))
	var addresses []string
	for _, text := range given {
		if address, err := netip.ParseAddr(strings.Trim(text, "[]")); err != nil {
			r.warn(n, "%s: %q has no effect, because the agent listens only on IP addresses", name, text)
		} else if !slices.Contains(addresses, address.String()) {
			addresses = append(addresses, address.String())
		}
	}
	if err != nil || len(given) == 0 {
		r.warn(n, "%s has no effect, because it yields no address on this host", name)
	}
	if len(addresses) > 0 {
		*to = strings.Join(addresses, " ")
	}
}

func (r *reader) advertise(n *yaml.Node, name string) {
	var text string
	r.decode(n, name, &text)
	c := r.config
	if isTemplate(text) {
		if c.templates == nil {
			c.templates = map[string]string{}
		}
		c.templates[text] = r.source(n) + ": " + name
	}
	switch {
	case name == "advertise_addr":
		c.Advertise = text
	case name == "advertise_addr_wan":
		address, err := expandOne(text)
		if err != nil {
			r.problem(n, "%s: %v", name, err)
		}
		if c.TaggedAddresses == nil {
			c.TaggedAddresses = map[string]string{}
		}
		c.TaggedAddresses["wan"] = address
	case slices.Contains([]string{"0.0.0.0", "::", "[::]"}, text):
		c.Bind = ""
	default:
		c.Bind = text
	}
}

func (r *reader) recursors(n *yaml.Node) {
	var texts []string
	r.decode(n, "recursors", &texts)
	for _, text := range texts {
		addresses, err := expand(text)
		if err != nil {
			r.problem(n, "recursors: %v", err)
		} else if len(addresses) == 0 {
			r.warn(n, "recursors: a template yields no address on this host")
		}
		r.config.Recursors = append(r.config.Recursors, addresses...)
	}
}
