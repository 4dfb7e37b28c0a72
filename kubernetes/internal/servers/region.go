package servers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"

	"supercluster/internal/base/inputfile"
)

const (
	program = "supercluster"
	// exitExists is the exit code of the program for the error kinds exists and conflict.
	exitExists = 5
)

// runCLI runs a command. Its warnings are logged if out is os.Stdout. An error never includes its input or output.
func runCLI(ctx context.Context, in string, out io.Writer, args ...string) error {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(in), out, &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, args[0], err, strings.TrimSpace(stderr.String()))
	}
	if out == os.Stdout {
		_, _ = os.Stderr.WriteString(stderr.String())
	}
	return nil
}

// health is the result of probing a server.
type health int

const (
	unready health = iota
	closed         // it has not opened its ports
	ready          // it has caught up, and can reach a leader
)

// probeServer uses /readyz, which servers of all versions answer without credentials.
func (s *settings) probeServer(ctx context.Context, pod string) health {
	roots := x509.NewCertPool()
	if pem, err := inputfile.ReadText(s.config.TLS.ClientCA); err != nil || !roots.AppendCertsFromPEM(pem) {
		return unready
	}
	host := s.host(pod)
	client := http.Client{Timeout: requestTimeout, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: host, MinVersion: tls.VersionTLS12},
	}}
	if pod == s.pod {
		host = "127.0.0.1"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+host+":8500/readyz", nil)
	if err != nil {
		return unready
	}
	resp, err := client.Do(req)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return closed
	}
	if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
		return unready
	}
	return ready
}

// serving returns those of the pods whose servers are ready.
func (s *supervisor) serving(ctx context.Context, pods []string) (found []string) {
	results := make([]health, len(pods))
	var probes sync.WaitGroup
	for i, pod := range pods {
		probes.Go(func() { results[i] = s.probe(ctx, pod) })
	}
	probes.Wait()
	for i, pod := range pods {
		if results[i] == ready {
			found = append(found, pod)
		}
	}
	return found
}

// join makes the empty volume a member, in the place of any earlier member with the name of this pod.
func (s *supervisor) join(ctx context.Context, via string) error {
	var token strings.Builder
	members := func(args ...string) error {
		token.Reset()
		return s.cli(ctx, "", &token, append(append([]string{"members"}, args...), "--server", s.host(via)+":8502")...)
	}
	err := members("add", s.pod, "--role", s.config.Role)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == exitExists {
		if !s.isReplica() {
			err = members("replace", s.pod)
		} else if err = members("remove", s.pod); err == nil {
			err = members("add", s.pod, "--role", s.config.Role)
		}
	}
	if err != nil {
		return err
	}
	if token.Len() == 0 {
		return fmt.Errorf("another server named %s is still running", s.pod)
	}
	return s.cli(ctx, token.String(), os.Stdout, "join", "--config", s.file, "--token-file", "-", "--no-start")
}
