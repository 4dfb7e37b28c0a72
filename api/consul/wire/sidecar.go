package wire

import "strconv"

// SidecarPortKey is the key in a service's Meta that sets the sidecar port of its instance.
const SidecarPortKey = "supercluster-sidecar-port"

// SidecarPort returns the port under SidecarPortKey, or 0 if there is no valid one.
func (s *Service) SidecarPort() uint16 {
	text, ok := s.Meta[SidecarPortKey]
	if !ok {
		return 0
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}
