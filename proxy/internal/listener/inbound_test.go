package listener

import (
	"net"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestInbound_APolicyThatCannotBeReadClosesThePort(t *testing.T) {
	for name, damage := range map[string]func(*pb.BuiltinInboundPort){
		"an unknown field of a port": func(p *pb.BuiltinInboundPort) { p.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1}) },
		"an unknown field of a rule": func(p *pb.BuiltinInboundPort) {
			p.GetIntentions().GetRules()[0].ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
		},
		"an unknown field of an access policy": func(p *pb.BuiltinInboundPort) {
			level := &pb.BuiltinAccessLevel{}
			level.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
			p.Access = []*pb.BuiltinCallerAccess{{Requests: &pb.BuiltinAccess{Levels: []*pb.BuiltinAccessLevel{level}}}}
		},
		"an unknown action": func(p *pb.BuiltinInboundPort) { p.GetIntentions().GetRules()[0].Action = 99 },
		"no action":         func(p *pb.BuiltinInboundPort) { p.GetIntentions().GetRules()[0].Action = 0 },
		"an invalid expression": func(p *pb.BuiltinInboundPort) {
			p.GetIntentions().GetRules()[0].Requests = &pb.BuiltinCondition{Operator: pb.BuiltinCondition_OPERATOR_MATCHES, Value: "("}
		},
		"an invalid network": func(p *pb.BuiltinInboundPort) { p.Access = []*pb.BuiltinCallerAccess{{Clients: []string{"far"}}} },
	} {
		t.Run(name, func(t *testing.T) {
			const port = `inbound{ports{fallback:true protocol:PROTOCOL_TCP cluster:"echo"
				intentions{rules{action:INTENTION_ACTION_ALLOW callers{everyone:true}}}}}`
			f := newFixture(t)
			f.backend("echo", echo)
			address := f.put("inbound", freeAddress(), "HTTP", port)
			open := f.dial("tcp", address)
			f.check(ping(open))
			next := listenerAt(address, "HTTP", port)
			damage(next.GetInbound().GetPorts()[0])
			if f.Put("inbound", next) == nil {
				t.Fatal("the listener was accepted")
			}
			f.wantClosed(open)
			if c, err := net.Dial("tcp", address); err == nil {
				_ = c.Close()
				t.Error("the port is open")
			}
		})
	}
}
