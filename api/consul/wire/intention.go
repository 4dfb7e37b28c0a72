package wire

import "time"

// Intention allows or denies the calls from a source to a destination. It has either an Action or Permissions.
type Intention struct {
	ID                             string `json:",omitempty"`
	Description                    string `json:",omitempty"`
	SourceNS, SourceName           string
	DestinationNS, DestinationName string
	SourcePartition                string `json:",omitempty"`
	DestinationPartition           string `json:",omitempty"`
	SourcePeer                     string `json:",omitempty"`
	SourceSamenessGroup            string `json:",omitempty"`
	SourceType                     string
	Action                         string       `json:",omitempty"`
	Permissions                    []Permission `json:",omitempty"`
	JWT                            any          `json:",omitempty" bexpr:"-"`
	// DefaultAddr and DefaultPort have no effect in Consul. Old clients send them.
	DefaultAddr          string            `json:",omitempty" bexpr:"-"`
	DefaultPort          int               `json:",omitempty" bexpr:"-"`
	Meta                 map[string]string `json:",omitempty"`
	Precedence           int
	CreatedAt, UpdatedAt time.Time `json:",omitzero" bexpr:"-"`
	Hash                 []byte    `json:",omitempty" bexpr:"-"`
	Indexes
}

// Permission allows or denies some HTTP requests. The first that matches a request decides.
type Permission struct {
	Action string
	HTTP   *HTTPPermission `json:",omitempty"`
	JWT    any             `json:",omitempty" bexpr:"-"`
}

// HTTPPermission selects requests.
type HTTPPermission struct {
	PathExact  string             `json:",omitempty"`
	PathPrefix string             `json:",omitempty"`
	PathRegex  string             `json:",omitempty"`
	Header     []HeaderPermission `json:",omitempty"`
	Methods    []string           `json:",omitempty"`
}

// HeaderPermission is a condition on a header.
type HeaderPermission struct {
	Name       string
	Present    bool   `json:",omitempty"`
	Exact      string `json:",omitempty"`
	Prefix     string `json:",omitempty"`
	Suffix     string `json:",omitempty"`
	Contains   string `json:",omitempty"`
	Regex      string `json:",omitempty"`
	Invert     bool   `json:",omitempty"`
	IgnoreCase bool   `json:",omitempty"`
}
