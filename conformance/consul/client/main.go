// Command client tries Consul's Go client against a region that loses its leader. The tests in test/programs run it, and
// testConsulClient there describes the steps. It is in this module so that the server does not depend on the client.
package main

import (
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/hashicorp/consul/api"
)

const (
	instanceID = "shop-1"
	lockKey    = "locks/shop"
)

// errUnexpected marks a wrong result, which a retry must not hide.
var errUnexpected = errors.New("unexpected result")

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	client, err := api.NewClient(api.DefaultConfig())
	if err != nil {
		return err
	}
	err = client.Agent().ServiceRegister(&api.AgentServiceRegistration{
		Name: "shop", ID: instanceID, Address: "shop.example", Port: 8080, Tags: []string{"v1"}, Check: &api.AgentServiceCheck{TTL: "1h"},
	})
	if err != nil {
		return err
	}
	session, _, err := client.Session().Create(&api.SessionEntry{TTL: "10m"}, nil)
	if err != nil {
		return err
	}
	lock, err := client.LockOpts(&api.LockOptions{Key: lockKey, Session: session})
	if err != nil {
		return err
	}
	if _, err := lock.Lock(nil); err != nil {
		return err
	}
	if err := followSteps(client, session); err != nil {
		return err
	}
	return errors.Join(lock.Unlock(), lock.Destroy(), client.Agent().ServiceDeregister(instanceID))
}

func followSteps(client *api.Client, session string) error {
	for index := uint64(0); ; {
		step, meta, err := client.KV().Get("step", &api.QueryOptions{WaitIndex: index})
		if step != nil {
			if string(step.Value) == "end" {
				return nil
			}
			err = confirm(client, session, step.Value)
		}
		switch {
		case err == nil:
			index = meta.LastIndex
		case errors.Is(err, errUnexpected):
			return err
		default:
			log.Print("retrying after ", err)
			time.Sleep(200 * time.Millisecond)
		}
	}
}

// confirm reports a step as done if the instance shows its heartbeat and the session still holds the lock.
func confirm(client *api.Client, session string, step []byte) error {
	if err := client.Agent().UpdateTTL("service:"+instanceID, string(step), api.HealthPassing); err != nil {
		return err
	}
	filter := fmt.Sprintf("Service.Address == %q and Checks.Output == %q", "shop.example", step)
	entries, _, err := client.Health().Service("shop", "v1", true, &api.QueryOptions{Filter: filter, RequireConsistent: true})
	if err != nil {
		return err
	}
	if len(entries) != 1 {
		return fmt.Errorf("%w: %d instances match %s", errUnexpected, len(entries), filter)
	}
	held, result, _, err := client.Txn().Txn(api.TxnOps{
		{KV: &api.KVTxnOp{Verb: api.KVCheckSession, Key: lockKey, Session: session}},
		{KV: &api.KVTxnOp{Verb: api.KVSet, Key: "done", Value: step}},
	}, nil)
	if err == nil && !held {
		return fmt.Errorf("%w: %s", errUnexpected, result.Errors[0].What)
	}
	return err
}
