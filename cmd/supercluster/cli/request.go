package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"regexp"
	"strconv"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// RequestIDFlag is the name of the flag with which a user repeats a write.
const RequestIDFlag = "request-id"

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

// UseRequestID reads --request-id from a command. App.Call does this automatically.
func (c *Client) UseRequestID(cmd *cobra.Command) { c.request = idOf(cmd) }

// UseOptions takes the request ID and the seen revision from options in a file, unless
// --request-id provides them.
func (c *Client) UseOptions(o *pb.WriteOptions) {
	if id := o.GetRequestId(); id != "" && !c.request.given {
		c.request = writeID{id: id, given: true}
	}
	c.request.seen = cmp.Or(c.request.seen, o.GetSeenRevision())
}

// idOf reads --request-id of a command.
func idOf(cmd *cobra.Command) (w writeID) {
	f := cmd.Flags().Lookup(RequestIDFlag)
	if f == nil || f.Value.String() == "" {
		return w
	}
	w.id, w.given = f.Value.String(), true
	if m := minted.FindStringSubmatch(w.id); m != nil {
		w.seen, _ = strconv.ParseUint(m[1], 10, 64) // one that is too large is a first try
	}
	return w
}

// WriteOptions returns the options for the only write of a command.
func (c *Client) WriteOptions(ctx context.Context, message string) (*pb.WriteOptions, error) {
	w := &c.request
	options := &pb.WriteOptions{RequestId: w.id, SeenRevision: w.seen, Message: message}
	if err := c.Conn.PrepareWrite(ctx, options); err != nil {
		return nil, err
	}
	if w.seen = options.GetSeenRevision(); w.id == "" {
		w.id = rand.Text() + "-" + strconv.FormatUint(w.seen, 10) // see minted
		options.RequestId = w.id
	}
	return options, nil
}

// PartOptions returns the options for one of several writes. The request ID is derived from the ID
// of the command and from part, so a retry skips the parts that were applied, even if the file has
// changed.
func (c *Client) PartOptions(ctx context.Context, message string, part proto.Message) (*pb.WriteOptions, error) {
	o, err := c.WriteOptions(ctx, message)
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

// WithRetryHint adds a hint to an unknown outcome that explains how to repeat the write.
func (c *Client) WithRetryHint(err error) error {
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.OutcomeUnknown || c.request.id == "" {
		return err
	}
	return e.WithHint("repeat the command with --%s %s: changes that were already applied are not applied twice", RequestIDFlag, c.request.id)
}
