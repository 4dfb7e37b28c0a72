package exports

import (
	"context"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/federation/feed"
	"supercluster/federation/local"
	"supercluster/federation/progress"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Config is what a Server needs.
type Config struct {
	Here *local.Region
	Ages *progress.Ages
	// Judge is called with heads that this region signed according to a peer. They may prove that this region lost data.
	Judge func(ctx context.Context, head []byte)
	// Newest returns the newest signed head of a channel that any peer has shown, or head, which is at position here, if there is no newer one.
	Newest func(name feed.ChannelID, here record.FeedPosition, head []byte) []byte
	// SendOnce turns duplicates of small changes off. That halves their bytes, and a lost packet delays them by a round trip.
	SendOnce bool
}

// Server sends channels to peers: those of this region and, as a relay, those that it has of others.
type Server struct {
	cfg     Config
	here    *local.Region
	feed    feed.Server
	streams *exportStreams
	tails   *tails
	records metric.Int64Counter
	probes  atomic.Uint64
}

// New returns a Server. Run must run while it serves.
func New(cfg Config) (*Server, error) {
	x := &Server{
		cfg: cfg, here: cfg.Here, feed: feed.Server{Self: cfg.Here.Identity.RegionID, Sign: cfg.Here.Identity.Sign}, streams: newExportStreams(),
	}
	x.tails = newTails(x.here, &x.feed)
	var err error
	x.records, err = cfg.Here.Meter.Int64Counter("supercluster.federation.records.sent", metric.WithDescription("Records sent to peers."))
	if err != nil {
		return nil, err
	}
	x.records.Add(context.Background(), 0) // Prometheus sees no increase in a counter that appears with 1
	return x, nil
}

// Run follows the store, so that new records are sent, until ctx ends.
func (x *Server) Run(ctx context.Context) error { return x.tails.run(ctx) }

// Probes counts the probes for channels of this region. A peer that imports from this node sends
// them regularly.
func (x *Server) Probes() uint64 { return x.probes.Load() }

// ageOf returns the age of a channel that this region passes on with an answer. That of its own channels is 0, because a probe is answered only when this
// node has made sure that it is not behind its region.
func (x *Server) ageOf(name feed.ChannelID) time.Duration {
	if name.Region == x.here.Identity.RegionID {
		return 0
	}
	return x.cfg.Ages.Of(name)
}

// sent counts the records of a message.
func (x *Server) sent(m *feed.Message) {
	if m.Batch != nil {
		x.records.Add(context.Background(), int64(len(m.Batch.Records)))
	}
	if m.Chunk != nil {
		x.records.Add(context.Background(), int64(len(m.Chunk.Items)))
	}
}

// Offers lists the channels that are here and have a region in their audience, as the wish restricts them. It also lists all that is here of the channels
// of that region itself, by which it finds out whether it lost data or has a clone.
func (x *Server) Offers(to [16]byte, wish []byte) (b []byte, err error) {
	not := feed.Unwanted(wish)
	err = x.here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		if err != nil {
			return err
		}
		own, err := x.feed.Offers(r, to, x.here.Now().UnixNano())
		if err != nil {
			return err
		}
		for _, o := range own {
			b = feed.AppendOffer(b, o)
		}
		for i := range regions {
			if uint32(i+1) == state.AliasSelf || regions[i].Removed {
				continue
			}
			id := regions[i].ID
			upTo, skips := not[id]
			err := state.EachFeedState(r, uint32(i+1), func(channel uint32, s *record.FeedState) error {
				if len(s.Head) == 0 || skips && id != to && s.Position.Incarnation <= upTo {
					return nil
				}
				head := s.Head
				if id == to {
					head = x.cfg.Newest(feed.ChannelID{Region: id, Channel: channel}, s.Position, head)
				}
				doc, err := record.DecodeChannelDocument(s.Document)
				if err == nil && (id == to || doc.Channel.Admits(to)) {
					b = feed.AppendOffer(b, feed.Offer{Document: s.Document, Head: head})
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return b, err
}

// Kept returns the documents of those channels in the question that the peer may no longer have.
func (x *Server) Kept(peer [16]byte, question []byte) (b []byte, err error) {
	asked, err := feed.DecodeHeld(question)
	if err != nil {
		return nil, err
	}
	err = x.here.Read(func(r state.Reader) error {
		for _, h := range asked {
			document, err := x.feed.Kept(r, peer, h.Name.Region, h.Name.Channel, h.Generation)
			if err != nil {
				return err
			}
			if document != nil {
				b = feed.AppendSized(b, document)
			}
		}
		return nil
	})
	return b, err
}
