package redirection

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"supercluster/bench/internal/proctree"
	"supercluster/test/testutil/netns"
)

const (
	// Each pod sends podRequests to the next one, on podConnections.
	podRequests    = 2000
	podConnections = 8

	// podDocuments takes the numbers of a pod and of its caller, and its address.
	podDocuments = `{kind: service, name: pod-%[1]d, protocol: http}
---
{kind: instance, service: pod-%[1]d, id: pod-%[1]d, address: %[3]s, port: 8080, sidecar_port: 15008}
---
{kind: frontend, name: pod-%[1]d, addresses: [10.96.1.%[1]d], ports: [{port: 80}]}
---
{kind: intention, name: pod-%[1]d, source: pod-%[2]d, destination: pod-%[1]d, action: allow}
---
`
	podPolicy = "{kind: mesh, name: strict, target: {kind: namespace}, mtls: strict, default_action: deny}"
)

// PodMemory is the memory of a sidecar, as the mean of all pods.
type PodMemory struct{ Started, Used proctree.Memory }

// pod is a host with a transparent sidecar.
type pod struct {
	*netns.Host
	number int
	// next is the cluster IP of the pod that it may call.
	next    string
	process int
}

// MeasurePods runs sidecars of an engine as the injector does, in a ring of pods. It needs at least three.
func MeasurePods(ctx context.Context, opt Options, engine string, count int) (memory PodMemory, err error) {
	m := &mesh{opt: opt}
	defer m.close()
	if err := m.startServer(ctx); err != nil {
		return memory, err
	}
	pods, err := m.registerPods(ctx, count)
	if err != nil {
		return memory, err
	}
	// No other process may share the pages of the images.
	if err := m.sh(ctx, m.server, "mkdir -m 755 image; install supercluster envoy image"); err != nil {
		return memory, err
	}
	for _, p := range pods {
		if err := m.startPod(ctx, p, engine); err != nil {
			return memory, err
		}
	}
	if err := m.awaitRing(ctx, pods); err != nil {
		return memory, err
	}
	if memory.Started, err = meanMemory(pods); err != nil {
		return memory, err
	}
	for _, p := range pods {
		if err := m.callNext(p); err != nil {
			return memory, fmt.Errorf("pod %d: %w", p.number, err)
		}
	}
	memory.Used, err = meanMemory(pods)
	return memory, err
}

func (m *mesh) registerPods(ctx context.Context, count int) (pods []*pod, err error) {
	var resources strings.Builder
	for n := 1; n <= count; n++ {
		h, err := m.network.Add()
		if err != nil {
			return nil, err
		}
		l, err := h.Listen(":8080")
		if err != nil {
			return nil, err
		}
		m.cleanup = append(m.cleanup, func() { _ = l.Close() })
		go m.opt.Serve(l)
		pods = append(pods, &pod{Host: h, number: n, next: fmt.Sprintf("10.96.1.%d:80", n%count+1)})
		fmt.Fprintf(&resources, podDocuments, n, (n+count-2)%count+1, h.IP4)
	}
	apply := "echo '" + resources.String() + podPolicy + "' | " + operator + "apply -f -"
	return pods, m.await(ctx, func() error { return m.sh(ctx, m.server, apply) })
}

// startPod runs the commands of the injected containers. With Envoy, the first one copies the program for the second.
func (m *mesh) startPod(ctx context.Context, p *pod, engine string) error {
	name := fmt.Sprint("pod-", p.number)
	program, initFlags, flags := "image/supercluster", "", "--engine builtin"
	if engine == "envoy" {
		program, initFlags, flags = name+"/supercluster", "--install-to "+name, "--envoy image/envoy"
	}
	script := fmt.Sprintf(`mkdir -m 755 %[1]s; umask 077; %[2]s token create %[1]s --service %[1]s > %[1]s.token; chown %[3]d %[1]s.token
image/supercluster proxy redirect --proxy-uid %[3]d %[4]s`, name, operator, proxyUID, initFlags)
	if err := m.sh(ctx, p.Host, script); err != nil {
		return err
	}
	run := fmt.Sprintf("%[1]s proxy run %[2]s --service %[2]s --instance %[2]s --token-file %[2]s.token %[3]s "+
		"--transparent --status-listen :15021 --min-drain 0s %[4]s", program, name, connect, flags)
	if err := m.background(p.Host, name, netns.AsUser(proxyUID, strings.Fields(run)...)...); err != nil {
		return err
	}
	p.process = m.running[len(m.running)-1].Cmd.Process.Pid
	return nil
}

// awaitRing waits until each pod reaches the next one, and checks that other callers do not.
func (m *mesh) awaitRing(ctx context.Context, pods []*pod) error {
	for _, p := range pods {
		if err := m.await(ctx, func() error { return m.once(p.Host, p.next) }); err != nil {
			return fmt.Errorf("pod %d: %w", p.number, err)
		}
	}
	if m.once(pods[0].Host, pods[1].next) == nil {
		return errors.New("a pod accepts a caller that no intention allows")
	}
	if m.once(m.server, pods[0].IP4+":8080") == nil {
		return errors.New("a pod accepts plaintext")
	}
	return nil
}

func (m *mesh) callNext(p *pod) (err error) {
	results := make(chan error)
	for range podConnections {
		go func() {
			ask, stop := m.opt.Client(p.Dial, p.next, "db", false)
			defer stop()
			var err error
			for sent := 0; sent < podRequests/podConnections && err == nil; sent++ {
				err = ask()
			}
			results <- err
		}()
	}
	for range podConnections {
		err = errors.Join(err, <-results)
	}
	return err
}

func meanMemory(pods []*pod) (mean proctree.Memory, err error) {
	for _, p := range pods {
		one, err := proctree.MemoryOf(p.process)
		if err != nil {
			return mean, err
		}
		mean.Proportional += one.Proportional / float64(len(pods))
		mean.Anonymous += one.Anonymous / float64(len(pods))
	}
	return mean, nil
}
