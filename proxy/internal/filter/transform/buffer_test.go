package transform

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/registry/policy"
	"supercluster/test/testutil/bubble"
)

const testMemory, testDisk = 200_000, 400_000

// smallBuffers checks at the end of the test that all space has been returned.
func smallBuffers(t *testing.T) *Buffers {
	b := NewBuffers(filter.Env{DataDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	b.memory, b.disk.free = semaphore.NewWeighted(testMemory), testDisk
	t.Cleanup(func() {
		equal(t, "all space is free", b.memory.TryAcquire(testMemory) && b.disk.free == testDisk && len(b.disk.files) == 0, true)
	})
	return b
}

func buffered(t *testing.T, b *Buffers, settings string, r *message.Request) *message.Response {
	res := chain(t, "transform {forward_body: BODY_FORWARDING_"+settings+"}", echo, BodyLimit, b.Buffer, Request)(r)
	t.Cleanup(func() { r.Finished(res) })
	return res
}

func TestBuffer_ReceivesTheBodyFirst(t *testing.T) {
	for _, c := range []struct {
		settings     string
		size, status int
		noDirectory  bool
		end          error
	}{
		{"SPOOL", 0, 200, true, nil},
		{"SPOOL", spoolMemory, 200, true, nil},
		{"SPOOL", spoolMemory + 1, 503, true, nil},
		{"SPOOL", testDisk, 200, false, nil},
		{"SPOOL", testDisk + 1, 503, false, nil},
		{"SPOOL max_body_size: 100000", 100_000, 200, false, nil},
		{"SPOOL max_body_size: 100000", 100_001, 413, false, nil},
		{"SPOOL", 100_000, message.StatusGone, false, io.ErrUnexpectedEOF},
		{"SPOOL", 10, 400, false, message.ErrBadBody},
		{"BUFFER", spoolMemory + testMemory, 200, true, nil},
		{"BUFFER", spoolMemory + testMemory + 1, 503, true, nil},
		{"BUFFER", spoolMemory + testMemory + 1, 200, false, nil},
		{"DROP max_body_size: 10", 11, 413, false, nil},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			b, text := smallBuffers(t), strings.Repeat("0123456", c.size)[:c.size]
			if c.noDirectory {
				b.dir = filepath.Join(b.dir, "missing")
			}
			res := buffered(t, b, c.settings, request(t, &stream{text, c.end}))
			files, _ := os.ReadDir(b.dir)
			equal(t, "files that a crash would leave", len(files), 0)
			if equal(t, "status", res.Status, c.status); c.status == 200 {
				equal(t, "length", res.Length, int64(c.size))
				equal(t, "body", read(t, res.Body), text)
			}
		})
	}
}

func TestBuffer_ACopyOutlivesTheRequest(t *testing.T) {
	b, text := smallBuffers(t), strings.Repeat("a", testDisk)
	r := request(t, &stream{rest: text})
	res := buffered(t, b, "SPOOL", r)
	mirrored := r.Body.(*message.Stored).Open(r)
	r.Finished(res)
	equal(t, "the copy", read(t, mirrored), text)
	equal(t, "free space after the last piece", b.disk.free, testDisk)
	check(t, mirrored.Close())
}

func TestBuffer_DoesNotWaitForever(t *testing.T) {
	b := smallBuffers(t)
	from, client := io.Pipe()
	defer client.Close()
	for _, c := range []struct {
		mode, kind, upgrade string
		length              int64
		status              int
	}{
		{"SPOOL", "application/grpc", "", -1, 200},
		{"DROP", "application/grpc+proto", "", -1, 200},
		{"SPOOL", "", "websocket", -1, 200},
		{"BUFFER", "", "", policy.MaxBufferedBody + 1, 200},
		{"SPOOL", "", "", policy.DefaultSpooledBody + 1, 413},
		{"SPOOL", "", "", -1, 408},
	} {
		r := request(t, &message.Stream{Reader: from}, "content-type: "+c.kind)
		r.Upgrade, r.Length = c.upgrade, c.length
		r.SetIdleTimeout(time.Millisecond)
		res := buffered(t, b, c.mode, r)
		equal(t, fmt.Sprint(c), res.Status, c.status)
		equal(t, fmt.Sprint(c, " is forwarded"), !res.Local, c.status == 200)
	}
}

func TestBuffer_SlowRequestsDoNotKeepOthersOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := smallBuffers(t)
		send := func(mode string, size int) *message.Response {
			return buffered(t, b, mode, request(t, &stream{rest: strings.Repeat("a", size)}))
		}
		send("BUFFER", spoolMemory+testMemory)
		small, stalled := send("SPOOL", testDisk/4), &spool{buffers: b}
		defer stalled.release()
		check(t, stalled.write(make([]byte, testDisk*3/4)))
		equal(t, "a small body while all space is used", send("SPOOL", spoolMemory).Status, 200)
		equal(t, "a large body while all files are new", send("SPOOL", testDisk/2).Status, 503)

		time.Sleep(evictAfter)
		unread := send("SPOOL", testDisk/2)
		equal(t, "a large body later", unread.Status, 200)
		equal(t, "the stalled upload", stalled.write(nil), errDiskLimit)
		equal(t, "the smaller file", len(read(t, small.Body)), testDisk/4)

		time.Sleep(evictAfter)
		equal(t, "a body that needs all space", send("SPOOL", testDisk).Status, 200)
		_, err := unread.Body.Next()
		text, _, _ := strings.Cut(fmt.Sprint(err), ":") // the cause follows
		equal(t, "a body that no service has read", text, "the buffered request body cannot be read")
	})
}

func TestBuffer_CountsABodyThatAFilterHasRead(t *testing.T) {
	b, text := smallBuffers(t), strings.Repeat("a", testDisk)
	r := request(t, &stream{rest: text})
	_, _, err := r.Peek(testDisk)
	check(t, err)
	res := buffered(t, b, "SPOOL", r)
	equal(t, "free space", b.disk.free, 0)
	equal(t, "body", read(t, res.Body), text)
}
