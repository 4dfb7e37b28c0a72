package doctor

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// secrets finds nodes that cannot decrypt what the region stores, or that could not decrypt what
// another node will write.
func (s *Survey) secrets(c *check) {
	const advice = "give every node the same file as secrets.key, and restart it"
	nodes := map[string][]string{} // by key
	for _, n := range s.Nodes {
		status := n.Status.GetSecrets()
		if status == nil {
			c.add(Skipped, "run doctor again when it runs this version and can be reached", "%s did not report it", n.Name())
			continue
		}
		for _, problem := range status.GetProblems() {
			c.add(Failed, "gateways get no such certificate from this node: correct secrets.key and restart it", "on %s, %s", n.Name(), problem)
		}
		key := cmp.Or(status.GetKeyId(), "none")
		if l := s.Local; l.Config != nil && l.Err == nil && l.Config.Node == n.Name() && status.GetKeyId() != "" && l.SecretsKeyID != status.GetKeyId() {
			c.add(Warning, "unless you are correcting the key, put the old file back: after a restart the node cannot decrypt what this key encrypted",
				"%s runs with key %s, and secrets.key in its configuration now gives %s", n.Name(), key, cmp.Or(l.SecretsKeyID, "none"))
		}
		nodes[key] = append(nodes[key], n.Name())
	}
	var lines []string
	for _, key := range slices.Sorted(maps.Keys(nodes)) {
		lines = append(lines, key+" on "+strings.Join(nodes[key], ", "))
	}
	if len(nodes) > 1 {
		c.add(Warning, advice, "secrets.key differs: %s", strings.Join(lines, "; "))
	}
	c.pass("every node can decrypt all that is stored")
}
