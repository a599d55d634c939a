"""Real embeddings for `npm run bench -- vectors --file=OUT`: python3 embed.py /usr/share/wordnet/data.noun OUT [COUNT]

The texts are definitions of Princeton University's WordNet 3.0 (Debian: wordnet-base), and the model is all-MiniLM-L6-v2.
It needs onnxruntime, tokenizers 0.21, huggingface_hub and numpy from PyPI.
"""
import random
import sys

import numpy
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

MODEL = "Xenova/all-MiniLM-L6-v2"
BATCH = 64

source, out, count = sys.argv[1], sys.argv[2], int(sys.argv[3]) if len(sys.argv) > 3 else 20_200
definitions = {line.split("|")[1].split(";")[0].strip() for line in open(source) if "|" in line}
texts = sorted(random.Random(1).sample(sorted(definitions), count), key=len)
tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
tokenizer.enable_padding()
model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model.onnx"))
batches = []
for first in range(0, count, BATCH):
    tokens = tokenizer.encode_batch(texts[first : first + BATCH])
    ids, mask = numpy.array([each.ids for each in tokens]), numpy.array([each.attention_mask for each in tokens])
    states = model.run(None, {"input_ids": ids, "attention_mask": mask, "token_type_ids": 0 * ids})[0]
    sums = (states * mask[:, :, None]).sum(axis=1)
    batches.append(sums / numpy.linalg.norm(sums, axis=1, keepdims=True))
numpy.random.default_rng(1).permutation(numpy.concatenate(batches)).astype("<f4").tofile(out)
