package webhook

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	singleType = "application/cloudevents+json; charset=utf-8"
	batchType  = "application/cloudevents-batch+json; charset=utf-8"
	// maxBatchBytes bounds a batch, unless its first event is larger.
	maxBatchBytes = 1 << 20

	typePrefix = "supercluster."
	gapType    = typePrefix + "gap"
	testType   = typePrefix + "test"
)

// dataForm is the JSON form of the HTTP API.
var dataForm = protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}

// cloudEvent is an event in the JSON format of CloudEvents 1.0.
type cloudEvent struct {
	SpecVersion string    `json:"specversion"`
	ID          string    `json:"id"`
	Source      string    `json:"source"`
	Type        string    `json:"type"`
	Subject     string    `json:"subject,omitempty"`
	Time        time.Time `json:"time,omitzero"`
	// Sequence is the extension of that name: it orders the changes of a source as strings.
	Sequence    string          `json:"sequence,omitempty"`
	ContentType string          `json:"datacontenttype"`
	Data        json.RawMessage `json:"data"`
}

// encoder turns changes into the messages of one webhook.
type encoder struct {
	cfg    *Config
	in     registry.NamespaceKey
	source string
	// stream starts every ID. It differs between webhooks, and changes when the region is restored,
	// because revisions are then used again.
	stream string
	batch  int
}

func newEncoder(cfg *Config, hook *registry.WebhookView, history string) *encoder {
	m := hook.Message
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", history, hook.CreateRevision, positionKey(hook.Key).Name))
	return &encoder{
		cfg: cfg, in: registry.NamespaceOf(m.GetTenant(), m.GetNamespace()),
		source: fmt.Sprintf("/regions/%s/tenants/%s/namespaces/%s/webhooks/%s", cfg.Views.View().Region(), m.GetTenant(), m.GetNamespace(), m.GetName()),
		stream: fmt.Sprintf("evt_%x", sum[:8]), batch: max(int(m.GetBatch()), 1),
	}
}

// changes returns the next message for a queue, and the number of changes in it.
func (e *encoder) changes(queue []change) (message, int) {
	first := e.change(queue[0])
	events := [][]byte{e.encode(first)}
	size := len("[]") + len(events[0])
	for _, c := range queue[1:min(len(queue), e.batch)] {
		next := e.encode(e.change(c))
		if size += len(",") + len(next); size > maxBatchBytes {
			break
		}
		events = append(events, next)
	}
	id := first.ID
	if len(events) > 1 { // a later leader may form a longer batch, which must not pass for a duplicate
		last := queue[len(events)-1]
		id = fmt.Sprintf("%s_%d_%d", id, last.commit.Position.Revision, last.index)
	}
	return e.message(id, events...), len(events)
}

// change returns the event of a change. Its data is the event of a watch.
func (e *encoder) change(c change) cloudEvent {
	ev, revision := &c.commit.Events[c.index], c.commit.Position.Revision
	r := &ev.Record
	data := &pb.Event{
		Type: pb.Event_TYPE_PUT, Kind: registry.KindOf(r.Key.Kind).Watch.Kind, Tenant: e.in.Tenant, Namespace: e.in.Namespace, Name: r.Key.Name,
		Meta: &pb.Meta{CreateRevision: r.CreateRevision, ModifyRevision: r.ModifyRevision, Version: r.Version, Region: e.cfg.Views.View().RegionOf(r)},
	}
	action := ".put"
	if ev.Type == record.EventDelete {
		data.Type, action = pb.Event_TYPE_DELETE, ".delete"
	} else if err := registry.FillEvent(data, e.in, r); err != nil {
		e.cfg.Log.Error("a webhook event is sent without its value", "error", err)
		data.Value = nil
	}
	out := cloudEvent{
		ID: fmt.Sprintf("%s_%d_%d", e.stream, revision, c.index), Type: typePrefix + r.Key.Kind.Name() + action, Subject: r.Key.Name,
		Sequence: fmt.Sprintf("%020d-%06d", revision, c.index), Data: e.data(data),
	}
	if c.commit.Writer.Time != 0 {
		out.Time = time.Unix(0, c.commit.Writer.Time).UTC()
	}
	return out
}

// gap returns the message that tells the receiver that it has missed changes.
func (e *encoder) gap(gap *pb.WebhookGap) message {
	id := fmt.Sprintf("%s_gap_%d_%d", e.stream, gap.GetFirstRevision(), gap.GetLastRevision())
	return e.message(id, e.encode(cloudEvent{ID: id, Type: gapType, Time: time.Now().UTC(), Data: e.data(gap)}))
}

func (e *encoder) test() message {
	id := e.stream + "_test_" + rand.Text()
	return e.message(id, e.encode(cloudEvent{ID: id, Type: testType, Time: time.Now().UTC(), Data: json.RawMessage("{}")}))
}

// data encodes a message. One that has no JSON form must not block the events after it.
func (e *encoder) data(m proto.Message) json.RawMessage {
	text, err := dataForm.Marshal(m)
	if err != nil {
		e.cfg.Log.Error("a webhook event is sent without its data", "error", err)
		return json.RawMessage("{}")
	}
	return text
}

func (e *encoder) encode(ev cloudEvent) []byte {
	ev.SpecVersion, ev.Source, ev.ContentType = "1.0", e.source, "application/json"
	text, _ := json.Marshal(ev) // strings, a time in range and valid JSON always encode
	return text
}

func (e *encoder) message(id string, events ...[]byte) message {
	if e.batch == 1 {
		return message{id, singleType, events[0]}
	}
	return message{id, batchType, fmt.Appendf(nil, "[%s]", bytes.Join(events, []byte(",")))}
}
