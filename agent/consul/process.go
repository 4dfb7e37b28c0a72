package consul

import (
	"os"
	"strings"
	"uuid"

	"supercluster/api/consul/agents"
)

// stoppedFile names the last process that has stopped cleanly. A copy of the directory of a running agent cannot
// name that agent.
const stoppedFile = "stopped-run"

// identify sets what tells this process from other agents with the same node ID.
func (a *Agent) identify() error {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // other systems have only the directory and the address
	a.process = agents.Process{Run: uuid.NewV4().String(), Boot: strings.TrimSpace(string(boot)), Directory: a.directory.Identity()}
	stopped, err := a.directory.Read(stoppedFile)
	a.stopped = string(stopped)
	return err
}

// release lets the next process with this data directory take over the node at once, even after a reboot.
func (a *Agent) release() {
	select {
	case <-a.admitted:
		if err := a.directory.Write(stoppedFile, []byte(a.process.Run)); err != nil {
			a.options.Log.Warn("cannot record that the agent has stopped", "error", err)
		}
	default: // the node still belongs to the previous process
	}
}
