"""A Celery task of three paid calls.  If its worker dies, the next one replays the finished calls
and takes over the one in flight.  See doc/reference/SDKS.md.  The worker needs a key from
`payonce gateway --add NAME` in PAYONCE_KEY.

    celery -A celery_job worker
    python celery_job.py 'a red fox'
"""

import base64
import os
import pathlib
import sys
import uuid

from celery import Celery, Task
from openai import OpenAI

GATEWAY = os.environ.get("PAYONCE_GATEWAY", "http://127.0.0.1:8790")

app = Celery(broker=f"redis://127.0.0.1:{os.environ.get('REDIS_PORT', '6379')}")
# Without these, Celery drops the task of a dead worker.
app.conf.update(task_acks_late=True, task_reject_on_worker_lost=True)


@app.task(bind=True, name="draw")
def draw(task: Task, subject: str) -> None:
    # The task's id outlives the worker, and the attempt is new at each start.
    openai = OpenAI(base_url=f"{GATEWAY}/run/{task.request.id}/{uuid.uuid4()}/openai/v1",
                    api_key=os.environ["PAYONCE_KEY"])
    for style in "ink", "oil", "chalk":
        reply = openai.images.generate(model="gpt-image-2.6-flare", prompt=f"{subject}, in {style}")
        for image in reply.data or []:
            path = pathlib.Path(f"celery-{task.request.id}-{style}.png")
            path.write_bytes(base64.b64decode(image.b64_json or ""))


if __name__ == "__main__":
    print(draw.delay(sys.argv[1]))
