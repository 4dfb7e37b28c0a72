//go:build integration

package scenario

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"supercluster/test/testutil/procs"
)

type object = map[string]any

// encode returns the JSON of a value, with sorted keys, so that equal values have equal text.
func encode(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// failure is an error that a library returned or reported.
type failure struct {
	Kind    string `json:"kind"`
	Message string `json:"message"`
}

func (f *failure) Error() string { return f.Kind + ": " + f.Message }

// status is the result of the command `get`.
type status struct {
	Value     any     `json:"value"`
	Revision  uint64  `json:"revision"`
	AgeMS     float64 `json:"age_ms"`
	Connected bool    `json:"connected"`
	Exists    bool    `json:"exists"`
	FromCache bool    `json:"from_cache"`
	Error     string  `json:"error"`
}

// line is a line of a driver's output: a response or an event.
type line struct {
	failure
	ID     int             `json:"id"`
	Result json.RawMessage `json:"result"`
	Error  *failure        `json:"error"`
	Event  string          `json:"event"`
	Handle string          `json:"handle"`
	Value  any             `json:"value"`
}

// driver is a running driver process. It executes one command at a time.
type driver struct {
	name      string
	process   *procs.Process
	stdin     io.WriteCloser
	lastID    int
	responses chan line
	done      chan struct{} // closed when the process has ended
	err       error         // why it ended; nil after a clean exit

	mu      sync.Mutex
	changes map[string][]string // the arguments of the callbacks, by handle
	reports []failure           // the arguments of the error hook
}

func startDriver(sdk sdk, dir string) (*driver, error) {
	log, err := os.CreateTemp(dir, sdk.name+"-*.log")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(sdk.args[0], sdk.args[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), sdk.env...), log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	d := &driver{
		name: sdk.name, process: &procs.Process{Name: sdk.name, Cmd: cmd, Log: log.Name()},
		responses: make(chan line, 64), done: make(chan struct{}), changes: map[string][]string{},
	}
	if d.stdin, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(d.done)
		err := d.read(stdout)
		if err != nil {
			_ = cmd.Process.Kill() // Wait reports the result
		}
		d.err = errors.Join(err, cmd.Wait())
	}()
	return d, nil
}

func (d *driver) read(stdout io.Reader) error {
	scanner := bufio.NewScanner(stdout)
	scanner.Buffer(nil, 64<<20)
	for scanner.Scan() {
		var l line
		if err := json.Unmarshal(scanner.Bytes(), &l); err != nil {
			return fmt.Errorf("printed %.200q: %w", scanner.Text(), err)
		}
		if l.Event == "" {
			d.responses <- l
			continue
		}
		d.mu.Lock()
		if l.Event == "change" {
			d.changes[l.Handle] = append(d.changes[l.Handle], encode(l.Value))
		} else {
			d.reports = append(d.reports, l.failure)
		}
		d.mu.Unlock()
	}
	return scanner.Err()
}

// call executes a command, and decodes its result unless result is nil. An error of the library is a *failure.
func (d *driver) call(command object, result any) error {
	d.lastID++
	command = maps.Clone(command)
	command["id"] = d.lastID
	if _, err := fmt.Fprintln(d.stdin, encode(command)); err != nil {
		return fmt.Errorf("%w\n%s", err, d.process.Tail())
	}
	timeout := time.After(patience)
	for {
		select {
		case l := <-d.responses:
			switch {
			case l.ID != d.lastID: // a late response to a command that timed out
				continue
			case l.Error != nil:
				return fmt.Errorf("%.200s: %w", encode(command), l.Error)
			case result == nil:
				return nil
			}
			return json.Unmarshal(l.Result, result)
		case <-d.done:
			return errors.Join(d.err, fmt.Errorf("exited during %.200s\n%s", encode(command), d.process.Tail()))
		case <-timeout:
			return fmt.Errorf("no response to %.200s\n%s", encode(command), d.process.Tail())
		}
	}
}

func (d *driver) changesOf(handle string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.changes[handle])
}

// reported returns the calls of the error hook since forgetReports.
func (d *driver) reported() []failure {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.reports)
}

func (d *driver) forgetReports() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reports = nil
}

// stop makes the driver close its client, and checks that it exits cleanly. It can be called again.
func (d *driver) stop() error {
	_ = d.stdin.Close() // fails only if it is already closed
	select {
	case <-d.done:
	case <-time.After(patience):
		_ = d.process.Cmd.Process.Kill() // reported in d.err
		<-d.done
	}
	if d.err != nil {
		return fmt.Errorf("did not exit cleanly: %w\n%s", d.err, d.process.Tail())
	}
	return nil
}
