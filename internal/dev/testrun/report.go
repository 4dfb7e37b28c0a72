package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

const (
	// loud begins the reason of a test that does not run; internal/dev/lint sees to it.
	loud = "SKIP: "
	// maxKept bounds what is kept of the output of one test until its end is known: the newest.
	maxKept = 1 << 20
	// maxSilence is the longest time without a line of progress.
	maxSilence = 30 * time.Second
)

// event is a line of `go test -json`; see `go doc test2json`.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
}

// name is a test, or with an empty test the package itself.
type name struct{ pkg, test string }

func (n name) topLevel() bool { return n.test != "" && !strings.Contains(n.test, "/") }

// printer turns the output of `go test -json` into a line for each package, the output of failed
// tests, and the reason for each skipped test.
type printer struct {
	out             io.Writer
	kept            map[name]string // the output of the tests that have not ended
	running         map[name]bool   // false while a parallel test waits for its turn
	results         map[string]int  // the number of top-level tests by their last action
	failures        []name
	ended, packages int
	silence         *time.Timer
}

func newPrinter(out io.Writer, packages int) *printer {
	return &printer{
		out: out, packages: packages, silence: time.NewTimer(maxSilence),
		kept: map[name]string{}, running: map[name]bool{}, results: map[string]int{},
	}
}

// follow reports the events of one `go test`.
func (p *printer) follow(in io.Reader) error {
	lines := make(chan string)
	var err error
	go func() {
		defer close(lines)
		for reader := bufio.NewReader(in); err == nil; {
			var line string
			line, err = reader.ReadString('\n')
			lines <- line
		}
	}()
	for {
		select {
		case <-p.silence.C:
			p.progress(p.activity())
		case line, open := <-lines:
			switch {
			case open:
				p.line(line)
			case errors.Is(err, io.EOF):
				return nil
			default:
				return err
			}
		}
	}
}

func (p *printer) progress(text string) {
	p.print(fmt.Sprintf("[%d/%d] %s", p.ended, p.packages, text))
}

// activity names some of the running tests.
func (p *printer) activity() string {
	const most = 4
	var running []string
	for at, active := range p.running {
		if active && at.topLevel() {
			running = append(running, at.test)
		}
	}
	if len(running) == 0 {
		return "compiling"
	}
	slices.Sort(running)
	if len(running) > most {
		running = append(running[:most], "...")
	}
	return "running " + strings.Join(running, ", ")
}

func (p *printer) summarize() {
	for _, at := range p.failures {
		p.print(strings.TrimSpace("FAILED: " + at.pkg + " " + at.test))
	}
	p.print(fmt.Sprintf("%d passed, %d failed, %d skipped", p.results["pass"], len(p.failures), p.results["skip"]))
}

// count records the end of a test or a package. A package that fails without a failed test, for
// example because it does not compile, counts as one failure.
func (p *printer) count(at name, action string) {
	delete(p.running, at)
	if at.topLevel() {
		p.results[action]++
	} else if at.test == "" {
		p.ended++
	}
	unexplained := at.test == "" && !slices.ContainsFunc(p.failures, func(n name) bool { return n.pkg == at.pkg })
	if action == "fail" && (at.topLevel() || unexplained) {
		p.failures = append(p.failures, at)
	}
}

func (p *printer) line(line string) {
	var e event
	if json.Unmarshal([]byte(line), &e) != nil {
		p.print(line) // of the go command itself
		return
	}
	at := name{e.Package, e.Test}
	if e.Action == "pass" || e.Action == "fail" || e.Action == "skip" {
		p.count(at, e.Action)
	}
	switch {
	case e.Action == "run" || e.Action == "cont" || e.Action == "pause":
		p.running[at] = e.Action != "pause"
	case e.Action == "build-output":
		p.print(e.Output)
	case e.Action == "output":
		p.output(at, e.Output)
	case e.Action == "fail" && e.Test == "":
		p.failed(e.Package)
	case e.Action == "fail":
		p.print(p.kept[at])
		delete(p.kept, at)
	case e.Action == "pass" || e.Action == "skip":
		if e.Test == "" {
			p.progress(verdict(p.kept[at]))
		}
		delete(p.kept, at)
	}
}

// output keeps a piece of output, and prints the reason of a skip at once.
func (p *printer) output(at name, text string) {
	line := strings.TrimSpace(text)
	echoed := strings.HasPrefix(line, "> ") // a command of a script, also where its condition does not hold
	if _, reason, found := strings.Cut(text, loud); found && !echoed && !strings.HasPrefix(line, "--- "+loud) {
		p.print(loud + at.pkg + " " + at.test + ": " + reason)
	}
	for _, marker := range []string{"=== RUN", "=== PAUSE", "=== CONT", "=== NAME"} {
		if strings.HasPrefix(text, marker) {
			return
		}
	}
	all := p.kept[at] + text
	p.kept[at] = all[max(0, len(all)-maxKept):]
}

// failed prints what a package that failed has said, and its tests that did not come to their end: it may have died in them.
func (p *printer) failed(pkg string) {
	for at, text := range p.kept {
		if at.pkg == pkg && at.test != "" {
			p.print(text)
			delete(p.kept, at)
		}
	}
	p.print(p.kept[name{pkg, ""}])
	delete(p.kept, name{pkg, ""})
}

// verdict is the line of a package that passed, or has no tests.
func verdict(text string) string {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "ok ") || strings.HasPrefix(line, "? ") {
			return line
		}
	}
	return ""
}

func (p *printer) print(text string) {
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	fmt.Fprint(p.out, text)
	p.silence.Reset(maxSilence)
}
