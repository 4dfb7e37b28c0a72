# Delay 10% of the requests to the service by 2s, then fail them with status 503.
kind: fault
name: payments-drill
target: {kind: service, name: payments}
percent: 10
delay: 2s
status: 503
# Set this to the end of your test.
until: "2030-01-01T12:00:00Z"
