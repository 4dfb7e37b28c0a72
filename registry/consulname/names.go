// Package consulname maps the names that Consul accepts to the names of the registry.
//
// A service name becomes a readable DNS label, so different names can collide, and the Consul API
// rejects the later one. IDs of instances, nodes and checks get a hash instead and do not collide.
// The results are stored, so the functions must never change.
package consulname

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"supercluster/registry/valid"
)

// NodeService is the service whose instances are the catalog nodes of a namespace. In a namespace without
// nodes, an ordinary service can have this name.
const NodeService = "catalog-nodes"

const (
	maxLabel   = 63
	maxNode    = 63 // leaves half of an instance ID for the service ID
	hashDigits = 16
)

// Service returns the native name of a service. Like Consul, it ignores letter case.
func Service(name string) string {
	lower := strings.ToLower(name)
	label := replace(lower, isLabelByte)
	if label == NodeService || valid.UnreservedLabel("", label) != nil || !isASCII(lower) {
		return hashed(label, lower, maxLabel)
	}
	return label
}

// Node returns the ID of the instance of NodeService that stands for a node. It ignores letter case.
func Node(name string) string { return identifier(strings.ToLower(name), maxNode) }

// Instance returns the native ID of a service ID on a node. node is a result of Node.
func Instance(serviceID, node string) string {
	return identifier(serviceID, valid.MaxInstanceID-maxNode-1) + "@" + node
}

// Check returns the native ID of a check.
func Check(id string) string {
	if valid.Label("", id) == nil && id != MaintenanceCheck {
		return id
	}
	return hashed(replace(strings.ToLower(id), isLabelByte), id, maxLabel)
}

// MaintenanceCheck is the native ID of the check that marks maintenance mode.
const MaintenanceCheck = "maintenance-mode"

func identifier(s string, limit int) string {
	if len(s) <= limit && !strings.Contains(s, "@") && valid.InstanceID("", s) == nil {
		return s
	}
	return hashed(replace(strings.ToLower(s), isLabelByte), s, limit)
}

// hashed returns a prefix of readable, followed by a hash of original.
func hashed(readable, original string, limit int) string {
	sum := sha256.Sum256([]byte(original))
	prefix := strings.TrimRight(readable[:min(len(readable), limit-hashDigits-1)], "-")
	return strings.TrimPrefix(prefix+"-"+hex.EncodeToString(sum[:hashDigits/2]), "-")
}

// replace puts a hyphen in place of each character that is not allowed, and trims hyphens from both ends.
func replace(s string, allowed func(rune) bool) string {
	return strings.Trim(strings.Map(func(r rune) rune {
		if allowed(r) {
			return r
		}
		return '-'
	}, s), "-")
}

func isLabelByte(r rune) bool { return 'a' <= r && r <= 'z' || '0' <= r && r <= '9' || r == '-' }

func isASCII(s string) bool { return !strings.ContainsFunc(s, func(r rune) bool { return r > 127 }) }
