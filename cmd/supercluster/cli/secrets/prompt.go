package secrets

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"unicode/utf8"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// The keys that a prompt interprets.
const (
	keyInterrupt = 0x03
	keyEnd       = 0x04
	keyBackspace = 0x08
	keyEraseLine = 0x15
	keyDelete    = 0x7f
)

func inputIsTerminal(a *cli.App) bool {
	f, ok := a.In.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// prompt reads the values of fields from the terminal without echo. It uses raw mode, because in
// line mode the kernel silently truncates a line at 4 KiB.
func prompt(ctx context.Context, a *cli.App, fields []field) ([][]byte, error) {
	file, ok := a.In.(*os.File)
	if len(fields) == 0 || !ok {
		return nil, nil
	}
	if err := a.ClaimInput(); err != nil {
		return nil, err
	}
	fd := int(file.Fd())
	before, err := term.MakeRaw(fd)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot turn off the echo of the terminal").WithHint("use FIELD=@FILE")
	}
	defer func() { _ = term.Restore(fd, before) }() // fails only if the terminal is gone
	in := bufio.NewReader(keyboard{ctx, file})
	var answers [][]byte
	for _, f := range fields {
		how := "hidden"
		if f.origin == fromInput {
			how = "hidden; end with Ctrl-D"
		}
		fmt.Fprintf(a.Err, "Value of %s (%s; the field name is not encrypted): ", fault.Visible(f.name), how)
		answer, err := readAnswer(in, f)
		fmt.Fprint(a.Err, "\r\n")
		if err != nil {
			discardInput(in, file)
			return nil, err
		}
		answers = append(answers, answer)
	}
	if discardInput(in, file) {
		return nil, fault.New(fault.Invalid, "the input has more lines than there are prompts").WithHint("for a value with several lines, use FIELD=- or FIELD=@FILE")
	}
	return answers, nil
}

// readAnswer reads one line, or everything up to Ctrl-D for FIELD=-.
func readAnswer(in *bufio.Reader, f field) ([]byte, error) {
	var answer []byte
	for len(answer) <= secretspec.MaxFieldBytes {
		key, err := in.ReadByte()
		if key == '\r' {
			if next, _ := in.Peek(min(1, in.Buffered())); string(next) == "\n" {
				continue
			}
			key = '\n'
		}
		switch end := key == keyEnd || key == '\n' && f.origin == fromPrompt; {
		case key == keyInterrupt || errors.Is(err, context.Canceled):
			return nil, context.Canceled
		case err != nil:
			return nil, f.errorf(fault.Invalid, "is incomplete, because the terminal was closed")
		case end && len(answer) == 0:
			return nil, f.errorf(fault.Invalid, "was left empty").WithHint("to store an empty value, write FIELD=")
		case end:
			return answer, nil
		case key == keyBackspace || key == keyDelete:
			_, size := utf8.DecodeLastRune(answer)
			answer = answer[:len(answer)-size]
		case key == keyEraseLine:
			answer = answer[:bytes.LastIndexByte(answer, '\n')+1]
		case key < ' ' && key != '\t' && key != '\n':
			return nil, f.errorf(fault.Invalid, "contains a control character, such as an arrow key").WithHint("type it again, or use FIELD=@FILE")
		default:
			answer = append(answer, key)
		}
	}
	return answer, nil // the caller rejects its size
}

// discardInput drops the rest of a paste, which the shell would otherwise show and run. It reports
// whether that was more than white space.
func discardInput(in *bufio.Reader, file *os.File) (text bool) {
	for range 16 * secretspec.MaxFieldBytes {
		if in.Buffered() == 0 && !readable(file) {
			break
		}
		key, err := in.ReadByte()
		if err != nil {
			break
		}
		text = text || key > ' '
	}
	return text
}

// keyboard reads from a terminal until its context ends.
type keyboard struct {
	ctx  context.Context
	file *os.File
}

func (k keyboard) Read(p []byte) (int, error) {
	for k.ctx.Err() == nil {
		if readable(k.file) {
			return k.file.Read(p)
		}
	}
	return 0, k.ctx.Err()
}

// readable waits briefly for input, and reports whether a read would return at once.
func readable(file *os.File) bool {
	const waitMillis = 50
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(file.Fd()), Events: unix.POLLIN}}, waitMillis)
		if !errors.Is(err, unix.EINTR) {
			return n != 0
		}
	}
}
