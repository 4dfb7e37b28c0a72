package diagnosis

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// secrets finds nodes that cannot decrypt what the region stores, or that could not decrypt what
// another node will write. It also reports rotations that fail.
func (s *Survey) secrets(c *Check) {
	const advice = "use the same secrets.key file on every node, and send SIGHUP to the changed nodes"
	nodes := map[string][]string{} // by key
	for _, n := range s.Nodes {
		status := n.Status.GetSecrets()
		if status == nil && s.By != "" {
			s.skip(c, n)
			continue
		} else if status == nil {
			c.Add(Skipped, "run doctor again when the node is reachable", "%s did not report this value", n.Name())
			continue
		}
		for i, problem := range status.GetProblems() {
			switch last := i == len(status.GetProblems())-1; {
			case last && hasKeyWarning(status):
				c.Add(Warning, "correct this before the node restarts; see docs/operations/secret-keys.md", "on %s, %s", n.Name(), problem)
			case status.GetSealed():
				if !last { // the reason why a node is sealed names it
					problem = "on " + n.Name() + ", " + problem
				}
				c.Add(Failed, "the node unseals by itself when its key file or KMS is available; see docs/operations/secret-keys.md", "%s", problem)
			default:
				c.Add(Failed, "this node cannot send the affected certificates to gateways: fix secrets.key and send SIGHUP to the node", "on %s, %s", n.Name(), problem)
			}
		}
		for _, problem := range status.GetUnreadable() {
			c.Add(Failed, "read it on another node; if none can, restore it from a backup, or write it again and destroy the damaged version",
				"on %s, %s", n.Name(), problem)
		}
		if !status.GetAllRead() && !status.GetSealed() {
			c.Add(Skipped, "run `supercluster doctor` with a longer --timeout",
				"%s has not read all stored secrets", n.Name())
		}
		if failing := n.total(rotationFailing); failing > 0 {
			c.Add(Warning, "`supercluster secret list` marks them, and `secret get` shows the cause; see docs/guides/secret-rotation.md",
				"secrets whose rotation is failing: %.0f", failing)
		}
		key := cmp.Or(status.GetKeyId(), "none")
		if l := s.Local; l.Config != nil && l.Err == nil && l.Config.Node == n.Name() && status.GetKeyId() != "" && l.SecretsKeyID != status.GetKeyId() {
			c.Add(Warning, "restore the previous file unless you are correcting the key: after a restart, the node cannot decrypt secrets encrypted with the running key",
				"%s is running with key %s, but its configured secrets.key now contains %s", n.Name(), key, cmp.Or(l.SecretsKeyID, "none"))
		}
		key = cmp.Or(status.GetKms(), key)
		nodes[key] = append(nodes[key], n.Name())
	}
	var lines []string
	for _, key := range slices.Sorted(maps.Keys(nodes)) {
		lines = append(lines, key+" on "+strings.Join(nodes[key], ", "))
	}
	if len(nodes) > 1 {
		c.Add(Warning, advice, "secrets.key differs: %s", strings.Join(lines, "; "))
	}
	c.Pass("every node can read all stored secrets")
}
