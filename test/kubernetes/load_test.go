package kubernetes

import (
	"encoding/json"
	"fmt"
)

// load is a pod that sends HTTP requests without retries.
type load struct {
	*rig
	pod string
}

// startLoad runs `traffic send ARGS` in a new pod, and waits for its first responses. If tlsSecret is not empty, it
// names a Secret with the client's tls.crt, tls.key and ca.crt.
func (r *rig) startLoad(name, tlsSecret string, args ...string) *load {
	r.Helper()
	command, volume := []string{"traffic", "send"}, "emptyDir: {}"
	if tlsSecret != "" {
		command, volume = append(command, "-tls=/tls"), "secret: {secretName: "+tlsSecret+"}"
	}
	encoded, err := json.Marshal(append(command, args...))
	r.Must(err)
	r.apply(fmt.Sprintf(`---
{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {restartPolicy: Never, volumes: [{name: tls, %s}],
  containers: [{name: app, image: %q, command: %s, volumeMounts: [{name: tls, mountPath: /tls}]}]}}`, name, volume, programsImage, encoded))
	l := &load{rig: r, pod: name}
	l.awaitRequests(1)
	return l
}

type loadReport struct {
	Sent, Failed int
	Errors       []string
}

func (l *load) awaitRequests(n int) (report loadReport) {
	l.Helper()
	l.Eventually(func() error {
		line, err := l.tryKubectl("logs", l.pod, "-c", "app", "--tail=1")
		if err == nil && (json.Unmarshal([]byte(line), &report) != nil || report.Sent < n) {
			return fmt.Errorf("%s has not sent %d requests: %s", l.pod, n, line)
		}
		return err
	})
	return report
}

// verify waits for further requests, and fails the test if any request since the first success has failed.
func (l *load) verify() {
	l.Helper()
	report := l.awaitRequests(l.awaitRequests(1).Sent + 20)
	l.Logf("%s: %d of %d requests failed", l.pod, report.Failed, report.Sent)
	if report.Failed > 0 {
		l.Errorf("%s: the first failures: %q", l.pod, report.Errors)
	}
}

// stop verifies the load and deletes its pod.
func (l *load) stop() {
	l.Helper()
	l.verify()
	l.kubectl("delete", "pod", l.pod, "--now", "--wait=false")
}
