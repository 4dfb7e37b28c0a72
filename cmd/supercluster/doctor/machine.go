package doctor

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"supercluster/api/diagnosis"
)

const (
	// The disk is measured with syncSamples appends of 4 KiB, or as many as fit into syncBudget.
	syncSamples = 50
	syncBudget  = 2 * time.Second
	// Every write waits for an fsync on a majority of the nodes.
	slowSync = 10 * time.Millisecond
	minRoom  = 2 << 30
)

// Machine judges this machine as the place of a node.
func Machine(ctx context.Context, l diagnosis.Local) []diagnosis.Finding {
	found := diagnosis.Run("configuration", func(c *diagnosis.Check) {
		if l.Err != nil {
			c.Add(diagnosis.Failed, "fix the configuration; run doctor as the server's user, who owns the keys", "%s",
				strings.ReplaceAll(l.Err.Error(), "\n", "; "))
		}
		c.Pass("valid, including the certificates and keys that it references")
	})
	if l.Config == nil || l.Config.DataDir == "" {
		return found
	}
	dir := existingParent(l.Config.DataDir)
	found = slices.Concat(found, diagnosis.Run("time sync", timeSync), diagnosis.Run("disk fsync", func(c *diagnosis.Check) { syncTime(ctx, c, dir) }),
		diagnosis.Run("local disk", func(c *diagnosis.Check) { localRoom(c, dir) }),
		diagnosis.Run("local ports", func(c *diagnosis.Check) { localPorts(c, l) }))
	if !l.Running { // a running server reports its own limit
		found = append(found, diagnosis.Run("local files", localFiles)...)
	}
	return found
}

// existingParent is dir, or the folder in which a first start would make it.
func existingParent(dir string) string {
	for {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}

func syncTime(ctx context.Context, c *diagnosis.Check, dir string) {
	times, err := measureSync(ctx, dir)
	if err != nil {
		c.Add(diagnosis.Failed, "data-dir must be a directory that the server's user can write to; run doctor as that user", "%v", err)
		return
	}
	judgeSync(c, times)
}

func judgeSync(c *diagnosis.Check, times []time.Duration) {
	slices.Sort(times)
	median, p90 := times[len(times)/2].Round(time.Microsecond), times[len(times)*9/10].Round(time.Microsecond)
	if p90 > slowSync {
		c.Add(diagnosis.Warning, "every write waits for fsync: put data-dir on a dedicated SSD", "median %v, p90 %v, above %v", median, p90,
			slowSync)
	}
	c.Pass("median %v, p90 %v", median, p90)
}

func measureSync(ctx context.Context, dir string) (times []time.Duration, err error) {
	f, err := os.CreateTemp(dir, ".doctor-")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	// Unlinked at once: a first start refuses a data folder with foreign files.
	if err := os.Remove(f.Name()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, syncBudget)
	defer cancel()
	block := make([]byte, 4096)
	for len(times) == 0 || len(times) < syncSamples && ctx.Err() == nil {
		if _, err := f.Write(block); err != nil {
			return nil, err
		}
		began := time.Now()
		if err := f.Sync(); err != nil {
			return nil, err
		}
		times = append(times, time.Since(began))
	}
	return times, nil
}

func localPorts(c *diagnosis.Check, l diagnosis.Local) {
	if l.Running {
		c.Pass("a server is running and responds at %s", l.Config.Listen.Probe)
		return
	}
	for _, one := range l.Config.Listeners() {
		if one.Addr == "" || one.Key == "listen.federation" && l.Config.Identity.Empty() {
			continue
		}
		err := bind(one.Network, one.Addr)
		if err == nil && one.Key == "listen.dns" {
			err = bind("udp", one.Addr)
		}
		if errors.Is(err, syscall.EACCES) {
			c.Add(diagnosis.Warning, "the server requires CAP_NET_BIND_SERVICE, which the packaged systemd unit grants", "%s: %v", one.Key, err)
		} else if err != nil {
			c.Add(diagnosis.Failed, "stop the program that uses the port, or choose another address of this machine", "%s: %v", one.Key, err)
		}
	}
	c.Pass("all ports are available")
}

func bind(network, address string) (err error) {
	var socket io.Closer
	if network == "udp" {
		socket, err = net.ListenPacket(network, address)
	} else {
		socket, err = net.Listen(network, address)
	}
	if err != nil {
		return err
	}
	return socket.Close()
}
