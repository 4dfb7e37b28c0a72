# Federate the namespace "default", with the region dc1 as its home.
# To give some names a different home, add a second placement with a prefix, such as "app/eu/".
kind: placement
tenant: default
namespace: default
home: dc1
