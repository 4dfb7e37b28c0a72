package servers

import (
	"os"
	"strings"
	"testing"
)

func TestPrepare_AllVolumesLost(t *testing.T) {
	for hosts, want := range map[bool]string{false: "waits", true: "starts"} {
		w := newWorld(t)
		for _, name := range podNames("sc", 3) {
			w.expect(w.fill(w.pod(name), three), "starts")
		}
		empty := func(name string) *supervisor {
			s := w.pod(name)
			s.config.Federation.HostGroup = hosts
			return s
		}
		first := empty("sc-0")
		_, err := first.editRecord(t.Context(), func(r *record) { r.Abandoned["/1"] = "sc-2" })
		w.check(err)
		w.expect(first, "waits")
		w.expect(empty("sc-1"), "waits") // the third pod may have its data
		w.expect(empty("sc-2"), want)
		w.expect(first, want)
		w.expect(empty("sc-replica-0"), "waits")
		if !hosts {
			continue
		}
		config, err := os.ReadFile(first.file)
		w.check(err)
		if strings.Count(string(config), ":8300") != 3 {
			t.Errorf("the configuration does not list all voters:\n%s", config)
		}
		w.expect(w.fill(first, three), "starts") // the new history is not abandoned
		w.expect(empty("sc-1"), "waits")
		w.ready = []string{"sc-0"}
		_, _ = empty("sc-1").prepare(t.Context())
		if len(w.commands) == 0 || w.commands[0] != "members add sc-1" {
			t.Errorf("an empty pod of a live region ran %q", w.commands)
		}
	}
}
