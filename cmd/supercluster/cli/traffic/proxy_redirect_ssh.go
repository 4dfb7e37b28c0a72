package traffic

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/xds/redirect"
)

// checkSSH keeps an operator from being locked out. It examines the port of the current session, and also port 22,
// because sudo removes the session's variables.
func (r *redirectFlags) checkSSH(a *cli.App, config *redirect.Config) error {
	if r.remove || r.ssh {
		return nil
	}
	ports := []uint16{22}
	if session := strings.Fields(a.Getenv("SSH_CONNECTION")); len(session) == 4 {
		if port, err := strconv.ParseUint(session[3], 10, 16); err == nil && port != 22 {
			ports = append(ports, uint16(port))
		}
	}
	for _, port := range ports {
		if config.ExcludesInbound(port) || !hasListener("/proc/net/tcp", port) && !hasListener("/proc/net/tcp6", port) {
			continue
		}
		const problem = "the rules would block SSH on port %d while the sidecar is down or its service is strict"
		if !r.dryRun {
			return fault.New(fault.Invalid, problem, port).WithHint("add --exclude-inbound-port %d, or --redirect-ssh if you intend that", port)
		}
		a.Remark("warning: "+problem, port)
	}
	return nil
}

// hasListener searches one of the kernel's socket tables. A table is missing if its address family is disabled.
func hasListener(table string, port uint16) bool {
	f, err := os.Open(table)
	if err != nil {
		return false
	}
	defer f.Close()
	const listening = "0A"
	suffix := fmt.Sprintf(":%04X", port)
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if fields := strings.Fields(lines.Text()); len(fields) > 3 && fields[3] == listening && strings.HasSuffix(fields[1], suffix) {
			return true
		}
	}
	return false
}
