package cli

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"regexp"
	"strconv"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
)

// requestFlag is the flag by which a write is sent again by hand; messageFlag adds it to every command that writes.
const requestFlag = "request-id"

// writeID makes the write of a command exactly-once: servers apply an id once, however often and through whichever region it comes.
type writeID struct {
	id string
	// given: by --request-id.
	given bool
	// seen is the newest revision that the server knew before the id was first sent: it tells a retry that is too late to be judged from a
	// first try. 0: not known yet.
	seen uint64
}

// minted is the form of an id that the CLI made: it carries the revision, since the command that retries starts anew. Those that people
// make have none, and count as first sent now.
var minted = regexp.MustCompile(`^[A-Z2-7]{26}-([1-9][0-9]{0,19})$`)

// idOf reads --request-id of a command.
func idOf(cmd *cobra.Command) (w writeID) {
	f := cmd.Flags().Lookup(requestFlag)
	if f == nil || f.Value.String() == "" {
		return w
	}
	w.id, w.given = f.Value.String(), true
	if m := minted.FindStringSubmatch(w.id); m != nil {
		w.seen, _ = strconv.ParseUint(m[1], 10, 64) // one that is too large is a first try
	}
	return w
}

// write makes the options of the one write of a command.
func (c *Client) write(ctx context.Context, message string) (*pb.WriteOptions, error) {
	w := &c.request
	options := &pb.WriteOptions{RequestId: w.id, SeenRevision: w.seen, Message: message}
	if err := c.conn.PrepareWrite(ctx, options); err != nil {
		return nil, err
	}
	if w.seen = options.GetSeenRevision(); w.id == "" {
		w.id = rand.Text() + "-" + strconv.FormatUint(w.seen, 10) // see minted
		options.RequestId = w.id
	}
	return options, nil
}

// writePart makes the options of one of several writes. Its id follows from that of the command and from what is written, so that a retry
// skips what was applied, also from a file that was changed meanwhile.
func (c *Client) writePart(ctx context.Context, message string, part proto.Message) (*pb.WriteOptions, error) {
	o, err := c.write(ctx, message)
	if err != nil {
		return nil, err
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(part)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot encode the document")
	}
	h := sha256.New()
	for _, text := range []string{o.GetRequestId(), string(part.ProtoReflect().Descriptor().FullName()), string(body)} {
		h.Write([]byte(strconv.Itoa(len(text)) + ":" + text))
	}
	o.RequestId = base32.StdEncoding.EncodeToString(h.Sum(nil))[:26]
	return o, nil
}

// retryable says how to send a write again whose outcome is not known.
func (c *Client) retryable(err error) error {
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.OutcomeUnknown || c.request.id == "" {
		return err
	}
	return e.WithHint("repeat the command with --%s %s: changes that were already applied are not applied twice", requestFlag, c.request.id)
}
