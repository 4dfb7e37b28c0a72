package servers

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

const (
	// minVoters and maxVoters bound the value `replicas` of the chart.
	minVoters, maxVoters = 3, 7

	identitySecret = "/secrets/identity-secret"
	identityCopy   = "/secrets/identity"
	guide          = "docs/kubernetes/operations.md"
)

// settings describes a pod and its release.
type settings struct {
	release, namespace, pod string
	// domain is that of the headless Service.
	domain string
	// template is the configuration without the members. file is where the complete one is written.
	template, file string
	config         config.Server
}

func loadSettings(getenv func(string) string) (*settings, error) {
	s := &settings{
		release: getenv("SERVERS_RELEASE"), namespace: getenv("SERVERS_NAMESPACE"), pod: getenv("POD"),
		domain: getenv("SERVERS_DOMAIN"), template: getenv("SERVERS_CONFIG"), file: "/etc/supercluster/server.yaml",
	}
	if s.release == "" {
		return nil, fault.New(fault.Invalid, "this command runs only in a server pod of the Helm chart").WithHint("see " + guide)
	}
	dir, err := os.MkdirTemp("", "config")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	file := filepath.Join(dir, "server.yaml")
	if err := s.writeConfig(file); err != nil {
		return nil, err
	}
	s.config, _, err = config.Load(config.Sources{File: file, Env: os.Environ()}) // the server prints the warnings
	if err == nil && volume(s.config.DataDir).atRoot() {
		err = os.Unsetenv("SUPERCLUSTER_DATA_DIR") // it would override the file
	}
	return s, err
}

func (s *settings) check() error {
	var chart struct{ Operators []string }
	if err := yaml.Unmarshal([]byte(s.template), &chart); err != nil {
		return err
	}
	if name := "*." + s.domain; slices.Contains(chart.Operators, name) && !slices.Contains(s.config.Operators, name) {
		return fault.Field("SUPERCLUSTER_OPERATORS", "must include %s, with which pods join the region", name).WithHint("use config.operators instead")
	}
	return s.config.Check()
}

// writeConfig writes the configuration with this pod and others as the members. The chart leaves the members out, so
// that scaling restarts no pod.
func (s *settings) writeConfig(file string, others ...string) error {
	keys := map[string]any{}
	if err := yaml.Unmarshal([]byte(s.template), &keys); err != nil {
		return err
	}
	members := map[string]any{s.pod: s.host(s.pod) + ":8300"}
	for _, name := range others {
		members[name] = s.host(name) + ":8300"
	}
	given, _ := keys["members"].(map[string]any) // the chart accepts only a map
	maps.DeleteFunc(given, func(name string, _ any) bool { return len(others) == 0 && name != s.pod })
	maps.Copy(members, given)
	keys["members"] = members
	if v := volume(s.config.DataDir); v.atRoot() {
		keys["data-dir"] = v.dir()
	}
	text, err := yaml.Marshal(keys)
	if err != nil {
		return err
	}
	return atomicfile.Write(file, text)
}

func (s *settings) host(pod string) string { return pod + "." + s.domain }

func (s *settings) replicaSet() string { return s.release + "-replica" }

// place returns the StatefulSet and ordinal of a pod. The set is empty if the name is not of this release.
func (s *settings) place(pod string) (set string, ordinal int) {
	for _, set := range []string{s.release, s.replicaSet()} {
		if n, err := strconv.Atoi(strings.TrimPrefix(pod, set+"-")); err == nil && n >= 0 && pod == podName(set, n) {
			return set, n
		}
	}
	return "", 0
}

func (s *settings) isReplica() bool {
	set, _ := s.place(s.pod)
	return set == s.replicaSet()
}

func podName(set string, ordinal int) string { return set + "-" + strconv.Itoa(ordinal) }

func podNames(set string, count int) (names []string) {
	for i := range count {
		names = append(names, podName(set, i))
	}
	return names
}

// copyIdentity makes private copies of the identity files, because a mounted Secret is readable by the group.
func copyIdentity() error {
	files, err := filepath.Glob(identitySecret + "/[^.]*")
	for _, file := range files {
		data, failed := os.ReadFile(file)
		if failed == nil {
			failed = atomicfile.Write(filepath.Join(identityCopy, filepath.Base(file)), data)
		}
		err = errors.Join(err, failed)
	}
	return err
}
