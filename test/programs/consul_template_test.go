package programs

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
)

const consulTemplate = `{{ datacenters }} {{ key "app/version" }} {{ keyOrDefault "app/limits/cpu" "none" }}
tree:{{ range tree "app/limits" }} {{ .Key }}={{ .Value }}{{ end }}
services:{{ range services }} {{ .Name }}{{ .Tags }}{{ end }}
passing:{{ range service "v1.web" }} {{ .ID }}@{{ .Address }}/{{ .ServiceMeta.team }}{{ end }}
all:{{ range service "web|any" }} {{ .ID }}={{ .Status }}{{ end }}
`

func testConsulTemplate(s *consulSession) {
	backend := startBackend(s.session, http.StatusOK)
	s.Write("in.tmpl", consulTemplate)
	template := s.start("consul-template", s.withEnvironment(s.address, s.installed("go/consul-template"), "-template=in.tmpl:out.txt")...)
	await := func(lines ...string) {
		s.Helper()
		s.eventually("the rendered file", func(context.Context) error {
			text, err := os.ReadFile(s.Path("out.txt"))
			if err != nil {
				return err
			}
			return same(string(text), strings.Join(lines, "\n")+"\n")
		}, template)
	}
	s.setKey("app/version", "1")
	await("[dc1] 1 none", "tree:", "services: consul[]", "passing:", "all:")
	s.setKey("app/limits/cpu", "2")
	s.register("web", "web-1", backend, "v1")
	await("[dc1] 1 2", "tree: cpu=2", "services: consul[] web[v1]", "passing: web-1@127.0.0.1/blue", "all: web-1=passing")
	s.write(http.MethodDelete, "kv/app/limits?recurse", "")
	s.setMaintenance("web-1", true)
	await("[dc1] 1 none", "tree:", "services: consul[] web[v1]", "passing:", "all: web-1=maintenance")
	s.deregister("web-1")
	for outage := range outageCount() {
		s.loseLeader()
		id := fmt.Sprint("after-", outage)
		s.setKey("app/version", id)
		s.register("web", id, backend, "v1")
		await("[dc1] "+id+" none", "tree:", "services: consul[] web[v1]", "passing: "+id+"@127.0.0.1/blue", "all: "+id+"=passing")
		s.deregister(id)
		await("[dc1] "+id+" none", "tree:", "services: consul[]", "passing:", "all:")
	}
}
