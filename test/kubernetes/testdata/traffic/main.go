// Command traffic sends or serves HTTP requests in a pod.
//
//	traffic send [-method M] [-body TEXT] [-host NAME] [-tls DIR] [-new] [-clients N] [-pause D] URL
//	traffic serve ADDRESS
//
// send prints its totals as JSON twice a second, and counts from its first success. serve responds with its host name
// after the duration in the parameter `delay`, and finishes its requests when it is terminated.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

var (
	method  = flag.String("method", http.MethodGet, "the method of each request")
	body    = flag.String("body", "", "the body of each request")
	host    = flag.String("host", "", "the Host header")
	tlsDir  = flag.String("tls", "", "a directory with tls.crt, tls.key and ca.crt")
	fresh   = flag.Bool("new", false, "use a new connection for each request")
	clients = flag.Int("clients", 2, "concurrent clients")
	pause   = flag.Duration("pause", 100*time.Millisecond, "the time between the requests of a client")
)

func main() {
	check(flag.CommandLine.Parse(os.Args[2:]))
	if os.Args[1] == "serve" {
		serve(flag.Arg(0))
	} else {
		send(flag.Arg(0))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func serve(address string) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	server := &http.Server{Addr: address, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		delay, _ := time.ParseDuration(r.URL.Query().Get("delay"))
		time.Sleep(delay)
		fmt.Fprintln(w, os.Getenv("HOSTNAME"))
	})}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-ctx.Done()
	check(server.Shutdown(context.Background()))
}

func send(url string) {
	results := make(chan error)
	for range *clients {
		client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: *fresh, TLSClientConfig: tlsConfig()}}
		go func() {
			for {
				results <- request(client, url)
				time.Sleep(*pause)
			}
		}()
	}
	var report struct {
		Sent, Failed int
		Errors       []string
		Waiting      string
	}
	for tick := time.Tick(500 * time.Millisecond); ; {
		select {
		case <-tick:
			check(json.NewEncoder(os.Stdout).Encode(report))
		case err := <-results:
			if err != nil && report.Sent == 0 {
				report.Waiting = err.Error()
				continue
			}
			report.Sent++
			if err == nil {
				continue
			}
			if report.Failed++; report.Failed <= 10 {
				report.Errors = append(report.Errors, time.Now().Format("15:04:05.000 ")+err.Error())
			}
		}
	}
}

func tlsConfig() *tls.Config {
	if *tlsDir == "" {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(*tlsDir+"/tls.crt", *tlsDir+"/tls.key")
	check(err)
	ca, err := os.ReadFile(*tlsDir + "/ca.crt")
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}
}

func request(client *http.Client, url string) error {
	// net/http does not retry a request whose body it cannot rewind.
	r, err := http.NewRequest(*method, url, io.NopCloser(strings.NewReader(*body)))
	check(err)
	r.Host, r.ContentLength = *host, int64(len(*body))
	response, err := client.Do(r)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.200s", response.Status, text)
	}
	return errors.Join(err, response.Body.Close())
}
