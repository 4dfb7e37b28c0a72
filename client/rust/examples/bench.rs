//! Compares the reads of a handle with the reads of an `Arc`. Run it with `./check.sh bench`.

use std::hint::black_box;
use std::sync::Arc;
use std::time::Instant;

use serde::{Deserialize, Serialize};
use serde_json::json;
use supercluster::Client;

const READS: u32 = 100_000;
const ROUNDS: usize = 200;

#[derive(Serialize, Deserialize)]
struct Limits {
    max: u64,
}

/// Returns the nanoseconds per read.
fn measure(mut read: impl FnMut() -> u64) -> f64 {
    let start = Instant::now();
    for _ in 0..READS {
        black_box(read());
    }
    start.elapsed().as_nanos() as f64 / f64::from(READS)
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::new(std::env::args().nth(1).ok_or("usage: bench URL")?)?;
    client.put("bench/limits", &Limits { max: 5 })?;
    let handle = client.watch::<Limits>("bench/limits")?;
    let (mut reader, native) = (handle.reader(), Arc::new(Limits { max: 5 }));
    // The rounds alternate between the cases, so that other load affects all of them alike.
    let mut best = [f64::MAX; 5];
    for _ in 0..ROUNDS {
        let round = [
            measure(|| black_box(&handle).get().max),
            measure(|| Arc::clone(black_box(&native)).max),
            measure(|| black_box(&handle).load().max),
            measure(|| black_box(&mut reader).get().max),
            measure(|| black_box(&native).max),
        ];
        best = std::array::from_fn(|index| best[index].min(round[index]));
    }
    let [get, clone, guard, reader, deref] = best.map(|ns| (ns * 100.0).round() / 100.0);
    let notes = "Handle::get against Arc::clone, each followed by a field read and a drop. guard is Handle::load, \
        reader is Reader::get, and deref reads through an Arc without cloning it";
    let result = json!({
        "handle_ns": get, "native_ns": clone, "guard_ns": guard, "reader_ns": reader, "deref_ns": deref, "notes": notes,
    });
    println!("{result}");
    Ok(())
}
