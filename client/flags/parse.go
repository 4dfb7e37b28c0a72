package flags

import (
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"

	pb "supercluster/api/gen/supercluster/v1"
)

// Parse compiles a definition in the JSON form that subscriptions and the HTTP API use. It ignores
// unknown fields of the flag itself, but rejects them in a rule, where they could change which
// contexts match.
func Parse(data []byte) (*Flag, error) {
	var def pb.Flag
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, &def); err != nil {
		return nil, fmt.Errorf("invalid flag definition: %w", err)
	}
	var raw struct {
		Rules []json.RawMessage `json:"rules"`
	}
	if err := json.Unmarshal(data, &raw); err != nil {
		return nil, fmt.Errorf("invalid flag definition: %w", err)
	}
	for i, text := range raw.Rules {
		if err := protojson.Unmarshal(text, &pb.FlagRule{}); err != nil {
			return nil, invalid(indexed("rules", i), "is not supported by this version: %v", err).withHint(upgradeHint)
		}
	}
	return Compile(&def)
}
