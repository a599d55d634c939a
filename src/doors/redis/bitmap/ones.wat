;; The number of ones in the memory from address 0 to $end, which is a positive multiple of 32.
;; After a change, `npx vitest run kernel-bytes --update` writes kernel-bytes.ts.
(module
  (import "host" "memory" (memory 1))
  (func (export "run") (param $end i32) (result i32)
    (local $at i32) (local $sum i64)
    (loop $words
      (local.set $sum
        (i64.add
          (local.get $sum)
          (i64.add
            (i64.add
              (i64.popcnt (i64.load (local.get $at)))
              (i64.popcnt (i64.load offset=8 (local.get $at))))
            (i64.add
              (i64.popcnt (i64.load offset=16 (local.get $at)))
              (i64.popcnt (i64.load offset=24 (local.get $at)))))))
      (local.set $at (i32.add (local.get $at) (i32.const 32)))
      (br_if $words (i32.lt_u (local.get $at) (local.get $end))))
    (i32.wrap_i64 (local.get $sum))))
