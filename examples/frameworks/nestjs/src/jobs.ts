import type { Job } from 'quorate';

export async function sendMail(job: Job<unknown>) {
  console.log('mail v1', job.value);
}

export async function sendReport() {
  console.log('report v1');
}
