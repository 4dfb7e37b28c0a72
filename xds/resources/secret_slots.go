package resources

import (
	"strconv"
	"strings"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
)

// Slots is the number of secrets that a listener with TLS names, which is also the most certificates
// that it can have. Envoy drains the connections of a filter chain whose list of secrets changes. So
// the list is constant, and the server puts certificates into these slots.
const Slots = 256

const slotSeparator = "#"

func isOfGateway(listener string) bool { return strings.HasPrefix(listener, "gateway.") }

// SlotName returns the name of a slot. The listener for HTTP/3 shares the slots of that for TCP.
func SlotName(listener string, n int) string {
	if strings.Count(listener, ".") > strings.Count(GatewayName("", ""), ".") {
		listener = strings.TrimSuffix(listener, http3Suffix)
	}
	return listener + slotSeparator + strconv.Itoa(n)
}

// ParseSlotName parses a result of SlotName.
func ParseSlotName(name string) (listener string, n int, ok bool) {
	listener, number, _ := strings.Cut(name, slotSeparator)
	n, err := strconv.Atoi(number)
	return listener, n, err == nil && n >= 0 && n < Slots && isOfGateway(listener) && SlotName(listener, n) == name
}

func slotReferences(listener string) []*tlsv3.SdsSecretConfig {
	all := make([]*tlsv3.SdsSecretConfig, Slots)
	for n := range all {
		all[n] = &tlsv3.SdsSecretConfig{Name: SlotName(listener, n), SdsConfig: configSource()}
	}
	return all
}

// SecretMark returns Marks.Holds of a slot with a secret.
func SecretMark(secret string) uint64 { return digest([]string{secret}) }

// InSlot returns an encoded secret under the name of a slot, with its own version. Envoy reads files
// again for each different value of at.
func InSlot(slot string, message []byte, version uint64, at time.Time) (*Resource, error) {
	var m tlsv3.Secret
	if err := proto.Unmarshal(message, &m); err != nil {
		return nil, err
	}
	marks := Marks{Holds: SecretMark(m.GetName())}
	if HasFiles(m.GetName()) {
		forceReread(&m, at)
	}
	m.Name = slot
	r, err := encode(Secret, slot, &m)
	if err != nil {
		return nil, err
	}
	return wrapMarked(Secret, slot, version, marks, r.Message), nil
}
