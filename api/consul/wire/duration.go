package wire

import (
	"encoding/json"
	"fmt"
	"time"
)

// Duration is a string such as "10s" in JSON. In a request it can also be a number of nanoseconds.
type Duration time.Duration

// MarshalJSON returns the string form.
func (d Duration) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(d).String()) }

// UnmarshalJSON accepts both forms. An empty string and null are zero.
func (d *Duration) UnmarshalJSON(data []byte) error {
	var value any
	if err := json.Unmarshal(data, &value); err != nil {
		return err
	}
	switch v := value.(type) {
	case nil:
		*d = 0
	case float64:
		*d = Duration(v)
	case string:
		if v == "" {
			*d = 0
			return nil
		}
		parsed, err := time.ParseDuration(v)
		*d = Duration(parsed)
		return err
	default:
		return fmt.Errorf("%s is not a duration", data)
	}
	return nil
}
