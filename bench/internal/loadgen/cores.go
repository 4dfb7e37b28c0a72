package loadgen

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"time"
)

// Cores are the numbers of the core for the proxy and of the core for everything else.
type Cores struct {
	Proxy, Load string
	allowed     string
}

// Pin moves this process, and the children that it starts from now on, to the core for the load.
func Pin(ctx context.Context) (Cores, error) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return Cores{}, err
	}
	m := regexp.MustCompile(`Cpus_allowed_list:\s*((\d+)\S*?[-,](\d+))\n`).FindStringSubmatch(string(status))
	if m == nil {
		return Cores{}, errors.New("this benchmark requires two cores")
	}
	c := Cores{allowed: m[1], Load: m[2], Proxy: m[3]}
	return c, moveTo(ctx, c.Load)
}

// Unpin undoes Pin for this process.
func (c Cores) Unpin(ctx context.Context) error { return moveTo(ctx, c.allowed) }

func moveTo(ctx context.Context, cores string) error {
	if out, err := exec.CommandContext(ctx, "taskset", "-a", "-c", "-p", cores, strconv.Itoa(os.Getpid())).CombinedOutput(); err != nil {
		return fmt.Errorf("taskset: %w: %s", err, out)
	}
	runtime.SetDefaultGOMAXPROCS()
	return nil
}

// LoadIdle returns how long the core for the load has been idle since boot, with a resolution of 10 ms.
func (c Cores) LoadIdle() (time.Duration, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	_, line, _ := bytes.Cut(stat, []byte("\ncpu"+c.Load+" "))
	var busy, idle, waiting int64
	_, err = fmt.Sscan(string(line), &busy, &busy, &busy, &idle, &waiting)
	return time.Duration(idle+waiting) * 10 * time.Millisecond, err
}
