// Command testprovider runs the OpenID Connect provider of ZITADEL's library for the browser tests.
//
// It writes its certificate to provider.pem in the working directory, prints its URL, and serves
// until it is stopped. Its arguments are the redirect URLs of the public client "ui". The user is
// test-user2, with the password verysecure.
package main

import (
	"context"
	"encoding/pem"
	"fmt"
	"log"
	"log/slog"
	"net/http/httptest"
	"os"
	"os/signal"
	"syscall"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
)

func main() {
	s := httptest.NewUnstartedServer(nil)
	issuer := "https://" + s.Listener.Addr().String()
	clients := map[string]*storage.Client{"ui": storage.NativeClient("ui", os.Args[1:]...)}
	store := storage.NewStorageWithClients(storage.NewUserStore(issuer), clients)
	s.Config.Handler = exampleop.SetupServer(issuer, store, slog.New(slog.DiscardHandler), false)
	s.StartTLS()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	if err := os.WriteFile("provider.pem", certificate, 0o600); err != nil {
		log.Fatal(err)
	}
	fmt.Println(issuer)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	<-ctx.Done()
}
